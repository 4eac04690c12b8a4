package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/internal/test/procs"
)

// Etcd starts three members of etcd 3.7 with the highest database quota that etcd recommends. main
// must call member.Main first.
func Etcd(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.Etcd(ctx, dir)
}

// Etcd is like the function Etcd, under the conditions.
func (under Conditions) Etcd(ctx context.Context, dir string) (*Cluster, error) {
	return under.members(ctx, dir, "etcd")
}

// Dragonboat starts three hosts with one shard. See Load. main must call member.Main first.
func Dragonboat(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, "dragonboat")
}

// QuorateInProcess starts three processes with Quorate as a library. See Load. main must call
// member.Main first.
func QuorateInProcess(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, "quorate")
}

// Bare starts three processes of member.Bare or member.BareRaft. Node.Client is the address of each. main must call member.Main first.
func Bare(ctx context.Context, dir, system string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, system)
}

// Shop starts three processes of member.QuorateShop or member.DragonboatShop. See Load. main must call member.Main first.
func Shop(ctx context.Context, dir, system string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, system)
}

// Registry starts three processes that serve package registry on Quorate. main must call member.Main first.
func Registry(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, member.QuorateRegistry)
}

// Orders starts three processes that serve package orders on Quorate, also over HTTP. main must call member.Main first.
func Orders(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, member.QuorateOrders)
}

// Releases is like Orders, but each node serves the orders.Release in its Env. See member.QuorateReleases for the meaning of Ready.
func Releases(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, member.QuorateReleases)
}

// Backlog starts three processes that serve package backlog on Quorate. main must call member.Main first.
func Backlog(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, member.QuorateBacklog)
}

// QuorateWebshop starts three instances of package webshop with a node in each. main must call member.Main first.
func QuorateWebshop(ctx context.Context, dir string) (*Cluster, error) {
	return Conditions{}.members(ctx, dir, member.QuorateWebshop)
}

// PostgresWebshop starts three instances of package webshop that call the database at a URL. main must call member.Main first.
func PostgresWebshop(ctx context.Context, dir, database string) (*Cluster, error) {
	return Conditions{}.membersLike(ctx, dir, member.Config{System: member.PostgresWebshop, Database: database})
}

// members starts copies of this program that run members of a system.
func (under Conditions) members(ctx context.Context, dir, system string) (*Cluster, error) {
	return under.membersLike(ctx, dir, member.Config{System: system})
}

// membersLike is like members. It completes a configuration with the directory and the addresses of each member.
func (under Conditions) membersLike(ctx context.Context, dir string, common member.Config) (*Cluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the executable of this program: %w", err)
	}
	c, err := newCluster(dir, Size)
	if err != nil {
		return nil, err
	}
	c.conditions = under
	addrs, err := FreeAddrs(5 * Size)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	peers, err := c.link(addrs[:Size], addrs[3*Size:4*Size])
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	system := common.System
	hasAPI := system == member.QuorateOrders || system == member.QuorateReleases || system == member.QuorateWebshop
	for i, n := range c.Nodes {
		config := common
		config.Dir, config.ID, config.Peers = n.Dir, i, peers
		if system == "etcd" || system == member.QuorateBacklog || system == member.QuorateRegistry || hasAPI {
			n.Client, config.Client, config.Listen = addrs[Size+i], addrs[Size+i], addrs[i]
		}
		if system == member.Bare || system == member.BareRaft {
			n.Client = peers[i]
		}
		if hasAPI {
			n.HTTP, config.HTTP = addrs[2*Size+i], addrs[2*Size+i]
		}
		if system == member.QuorateWebshop || system == member.PostgresWebshop {
			n.Web, config.Web = addrs[4*Size+i], addrs[4*Size+i]
		}
		n.Process = c.newProcess(i, self, member.Args(config)...)
		n.member = new(pipes)
	}
	c.ready = func(ctx context.Context, n *Node) error {
		event, err := n.member.receive(ctx)
		if err == nil && !event.Ready {
			err = fmt.Errorf("a node sent %+v before it was ready", event)
		}
		return err
	}
	c.leads = func(ctx context.Context, n *Node) bool {
		event, err := n.member.request(ctx, member.Request{Leads: true})
		return err == nil && event.Leads
	}
	return c.start(ctx)
}

// Start starts the node. It does not wait until the node is ready.
func (n *Node) Start() error {
	if n.member == nil {
		return n.Process.Start()
	}
	return n.member.start(n.Process)
}

// Load runs callers inside the process of a node and returns their result. It calls began when the
// measured window opens.
func (n *Node) Load(ctx context.Context, load member.Load, began func()) (loop.Result, error) {
	event, err := n.member.request(ctx, member.Request{Load: &load})
	if err == nil && event.Began {
		began()
		event, err = n.member.receive(ctx)
	}
	switch {
	case err != nil:
		return loop.Result{}, err
	case event.Result == nil:
		return loop.Result{}, fmt.Errorf("run the load in a node: %s", event.Error)
	}
	return *event.Result, nil
}

// Quit ends a member gracefully, which Stop does not, and keeps its data.
func (n *Node) Quit() error {
	n.member.close()
	return n.Wait(startMax)
}

// Flush makes a node of Orders or Releases catch up with its leader, and write its memtables to disk.
func (n *Node) Flush(ctx context.Context) error {
	return n.member.perform(ctx, member.Request{Flush: true})
}

// Profile ends the CPU profile of a member, if it writes one. Unless file is empty, the next profile begins there.
func (n *Node) Profile(ctx context.Context, file string) error {
	return n.member.perform(ctx, member.Request{Profile: &file})
}

// CompareStates returns an error unless all nodes of a Shop have the same state.
func (c *Cluster) CompareStates(ctx context.Context) error {
	var first string
	for i, n := range c.Nodes {
		event, err := n.member.request(ctx, member.Request{Digest: true})
		switch {
		case err != nil:
			return err
		case event.Digest == "":
			return fmt.Errorf("read the state of node %d: %s", i, event.Error)
		case i == 0:
			first = event.Digest
		case event.Digest != first:
			return fmt.Errorf("the states of nodes 0 and %d differ", i)
		}
	}
	return nil
}

// pipes are our ends of the pipes to a member.
type pipes struct {
	requests io.WriteCloser
	events   *os.File
	say      *json.Encoder
	listen   *json.Decoder
}

// start starts a process with the other ends.
func (p *pipes) start(process *procs.Process) error {
	p.close()
	events, said, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("make a pipe for events: %w", err)
	}
	defer said.Close() // the process has its own copy
	p.events, p.listen = events, json.NewDecoder(events)
	process.Prepare = func(cmd *exec.Cmd) error {
		cmd.ExtraFiles = []*os.File{said}
		requests, err := cmd.StdinPipe()
		if err != nil {
			return fmt.Errorf("make a pipe for requests: %w", err)
		}
		p.requests, p.say = requests, json.NewEncoder(requests)
		return nil
	}
	return process.Start()
}

// request sends a request and returns the first event of the answer.
func (p *pipes) request(ctx context.Context, request member.Request) (member.Event, error) {
	if err := p.say.Encode(request); err != nil {
		return member.Event{}, fmt.Errorf("send a request to a member: %w", err)
	}
	return p.receive(ctx)
}

// perform sends a request that has no result, and waits until it is done.
func (p *pipes) perform(ctx context.Context, request member.Request) error {
	event, err := p.request(ctx, request)
	if err == nil && event.Error != "" {
		err = errors.New(event.Error)
	}
	return err
}

// receive waits for an event. If ctx ends first, the pipe cannot be used again.
func (p *pipes) receive(ctx context.Context) (event member.Event, err error) {
	stop := context.AfterFunc(ctx, func() {
		_ = p.events.SetReadDeadline(time.Unix(1, 0)) // in the past, so that the read returns
	})
	defer stop()
	if err := p.listen.Decode(&event); err != nil {
		return member.Event{}, fmt.Errorf("receive an event from a member: %w", errors.Join(context.Cause(ctx), err))
	}
	return event, nil
}

// close closes the pipes, which stops the member.
func (p *pipes) close() {
	if p.requests != nil {
		_ = p.requests.Close() // fails if the process has exited
	}
	if p.events != nil {
		_ = p.events.Close()
	}
}
