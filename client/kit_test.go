package client_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
)

// fault is what a fake node does with a frame.
type fault int

const (
	serve       fault = iota
	swallow           // answer neither it nor any later frame
	hangUp            // close the connection without running the calls
	runAndHide        // run the calls and close the connection without an answer
	runAndBreak       // run the calls and close the connection within the answer
	answerTwice       // run the calls and answer twice
	babble            // run the calls and answer in another protocol
	misspell          // run the calls and answer a malformed bulk string
	miscount          // run the calls and answer one reply too many
	speakOther        // run the calls and answer another kind of value
	refuseFrame       // answer with an error without running the calls
)

// frame is what a fake node received.
type frame struct {
	calls   []quorate.Call
	timeout time.Duration
}

// fakeNode serves frames like a node, with an executor behind it, and injects faults.
type fakeNode struct {
	executor quorate.Executor
	// fault returns what to do with the nth frame, from 0 on; nil serves all.
	fault func(n int, f frame) fault
	// password is required unless it is empty.
	password string
	// cluster is the id that it names in the handshake.
	cluster string
	// members is the addresses that it names, guarded by mu.
	members []string

	frames   atomic.Int64
	logins   atomic.Int64
	accepted atomic.Int64
	open     atomic.Int64 // connections

	mu     sync.Mutex
	log    []frame
	conns  []net.Conn
	thawed chan struct{} // closed unless the node is frozen
	ended  chan struct{}
	wait   sync.WaitGroup
	listen net.Listener
}

func newFakeNode(executor quorate.Executor) *fakeNode {
	d := &fakeNode{executor: executor, thawed: make(chan struct{}), ended: make(chan struct{})}
	close(d.thawed)
	return d
}

func (d *fakeNode) serve(l net.Listener) {
	d.listen = l
	d.wait.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			d.accepted.Add(1)
			d.mu.Lock()
			d.conns = append(d.conns, nc)
			d.mu.Unlock()
			d.open.Add(1)
			d.wait.Go(func() {
				defer d.open.Add(-1)
				defer nc.Close()
				d.handle(nc)
			})
		}
	})
}

func (d *fakeNode) close() {
	close(d.ended)
	_ = d.listen.Close()
	d.breakAll()
	d.wait.Wait()
}

// breakAll closes all connections.
func (d *fakeNode) breakAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, nc := range d.conns {
		_ = nc.Close()
	}
	d.conns = nil
}

// freeze stops the node as SIGSTOP stops a process; thaw continues it.
func (d *fakeNode) freeze() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.thawed = make(chan struct{})
}

func (d *fakeNode) thaw() {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.thawed)
}

// awake waits while the node is frozen. It returns false if the node is closed.
func (d *fakeNode) awake() bool {
	d.mu.Lock()
	thawed := d.thawed
	d.mu.Unlock()
	select {
	case <-thawed:
		return true
	case <-d.ended:
		return false
	}
}

// reads is a connection on which a frozen node reads nothing.
type reads struct {
	net.Conn
	node *fakeNode
}

func (r reads) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	if !r.node.awake() {
		return 0, io.EOF
	}
	return n, err
}

func (d *fakeNode) handle(nc net.Conn) {
	limits := resp.LimitsAfter(nil)
	limits.BulkBytes = 2 << 20
	reader := resp.NewReader(reads{nc, d}, limits)
	known := d.password == ""
	for {
		calls, err := reader.Read()
		if err != nil {
			return
		}
		for _, call := range calls {
			if string(call[0]) == "AUTH" {
				d.logins.Add(1)
				known = string(call[1]) == d.password
				if !known {
					_, _ = nc.Write(resp.AppendError(nil, "WRONGPASS", "invalid username-password pair or user is disabled."))
					continue
				}
				_, _ = nc.Write(resp.AppendSimple(nil, "OK"))
				continue
			}
			if string(call[1]) == "BELONGS-TO" {
				answer := resp.AppendError(nil, "ERR", "unknown subcommand")
				if id := string(call[2]); id == d.cluster || slices.Contains(d.members, id) {
					answer = resp.AppendBulk(nil, id)
				}
				_, _ = nc.Write(answer)
				continue
			}
			if !known {
				_, _ = nc.Write(resp.AppendError(nil, "NOAUTH", "Authentication required."))
				continue
			}
			if !d.answer(nc, call) {
				return
			}
		}
	}
}

// answer serves a frame or injects a fault. It returns false to end the connection.
func (d *fakeNode) answer(nc net.Conn, call resp.Call) bool {
	if string(call[1]) == "SHAPES" {
		_, err := nc.Write(resp.AppendSimple(nil, "OK"))
		return err == nil
	}
	if string(call[1]) == "CLUSTER" {
		d.mu.Lock()
		members := d.members
		d.mu.Unlock()
		answer := resp.AppendBulk(resp.AppendArray(nil, 1+len(members)), d.cluster)
		for _, addr := range members {
			answer = resp.AppendBulk(answer, addr)
		}
		_, err := nc.Write(answer)
		return err == nil
	}
	if string(call[1]) == "HEALTH" { // all nodes serve, at the same revision
		answer := resp.AppendArray(nil, 3)
		for _, field := range []string{"OK", fmt.Sprintf("%p", d), "0"} {
			answer = resp.AppendBulk(answer, field)
		}
		_, err := nc.Write(answer)
		return err == nil
	}
	var ms int
	if _, err := fmt.Sscan(string(call[2]), &ms); err != nil || string(call[0])+string(call[1]) != "QUORATEEXECUTE" || ms < 1 {
		_, _ = nc.Write(resp.AppendError(nil, "ERR", "unknown command"))
		return true
	}
	calls, rest, err := entry.ReadCalls(call[3])
	if err != nil || len(rest) > 0 {
		_, _ = nc.Write(resp.AppendError(nil, "ERR", "invalid calls"))
		return true
	}
	f := frame{calls, time.Duration(ms) * time.Millisecond}
	do := serve
	d.mu.Lock()
	d.log = append(d.log, f)
	d.mu.Unlock()
	n := int(d.frames.Add(1)) - 1
	if d.fault != nil {
		do = d.fault(n, f)
	}
	return d.do(nc, f, do)
}

func (d *fakeNode) do(nc net.Conn, f frame, do fault) bool {
	switch do {
	case swallow:
		<-d.ended
		return false
	case hangUp:
		return false
	case refuseFrame:
		_, _ = nc.Write(resp.AppendError(nil, "ERR", "not today"))
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), f.timeout)
	replies := d.executor.Execute(ctx, f.calls)
	cancel()
	good := resp.AppendBulk(nil, entry.AppendReplies(nil, replies))
	switch do {
	case runAndHide:
		return false
	case runAndBreak:
		_, _ = nc.Write(good[:len(good)-3])
		return false
	case answerTwice:
		_, _ = nc.Write(slices.Concat(good, good))
		return true
	case babble:
		good = []byte("HTTP/1.1 200 OK\r\n\r\n")
	case misspell:
		good = resp.AppendBulk(nil, "\x01nonsense")
	case miscount:
		good = resp.AppendBulk(nil, entry.AppendReplies(nil, append(replies, quorate.Reply{})))
	case speakOther:
		good = resp.AppendInt(nil, 7)
	}
	_, err := nc.Write(good)
	return err == nil
}

// seen returns the frames received so far.
func (d *fakeNode) seen() []frame {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.log)
}

// fakeCluster is fake nodes in a bubble with one state, each on a host of its own.
type fakeCluster struct {
	t     *testing.T
	net   *memnet.Network
	state *inmem.Executor
	nodes []*fakeNode
}

// inBubble runs f on virtual time. All its goroutines must end.
func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

func startCluster(t *testing.T, n int) *fakeCluster {
	t.Helper()
	c := &fakeCluster{t: t, net: memnet.New(), state: inmem.New(kv.Service)}
	// Cached replies make a retry safe.
	once := newReplyCache(c.state)
	for i := range n {
		c.nodes = append(c.nodes, newFakeNode(once))
		c.listen(i)
	}
	return c
}

func (c *fakeCluster) listen(i int) {
	c.t.Helper()
	l, err := c.net.Listen(address(i))
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[i].serve(l)
}

// restart replaces a closed node by one with the same configuration.
func (c *fakeCluster) restart(i int) {
	c.t.Helper()
	before := c.nodes[i]
	c.nodes[i] = newFakeNode(before.executor)
	c.nodes[i].fault, c.nodes[i].cluster, c.nodes[i].members = before.fault, before.cluster, before.members
	c.listen(i)
}

func (c *fakeCluster) close() {
	for _, d := range c.nodes {
		select {
		case <-d.ended:
		default:
			d.close()
		}
	}
}

func address(i int) string { return fmt.Sprintf("n%d:7301", i) }

// config returns the configuration of a client of all nodes.
func (c *fakeCluster) config() client.Config {
	config := client.Config{Dial: c.net.Host("c").Dial}
	for i := range c.nodes {
		config.Addrs = append(config.Addrs, address(i))
	}
	return config
}

func (c *fakeCluster) open(change ...func(*client.Config)) *client.Client {
	c.t.Helper()
	config := c.config()
	for _, f := range change {
		f(&config)
	}
	return mustOpen(c.t, config)
}

func mustOpen(t testing.TB, config client.Config) *client.Client {
	t.Helper()
	made, err := client.Open(kv.Service, config)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func mustClose(t testing.TB, c io.Closer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// replyCache caches the replies to calls with an id, as nodes do.
type replyCache struct {
	quorate.Executor

	mu      sync.Mutex
	known   map[quorate.CallID]quorate.Reply
	settled map[string]uint64
	// late counts calls that arrived after they were acked.
	late int
}

func newReplyCache(executor quorate.Executor) *replyCache {
	return &replyCache{Executor: executor, known: make(map[quorate.CallID]quorate.Reply), settled: make(map[string]uint64)}
}

func (o *replyCache) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	o.mu.Lock()
	defer o.mu.Unlock()
	replies := make([]quorate.Reply, len(calls))
	for i, call := range calls {
		replies[i] = o.run(ctx, call)
	}
	return replies
}

func (o *replyCache) run(ctx context.Context, call quorate.Call) quorate.Reply {
	name, number, ok := session.ParseID(string(call.ID))
	if ok && number < o.settled[name] {
		o.late++
		return quorate.Reply{Revision: 1, Err: &quorate.Error{Code: quorate.CodeIDReused, OutcomeUnknown: true, Message: "settled"}}
	}
	if ok {
		o.settled[name] = max(o.settled[name], bridge.Raw(&call).AckedBelow)
	}
	if reply, ok := o.known[call.ID]; ok {
		return reply
	}
	id := call.ID
	call.ID, bridge.Raw(&call).AckedBelow = "", 0
	reply := o.Executor.Execute(ctx, []quorate.Call{call})[0]
	if id != "" {
		o.known[id] = reply
	}
	return reply
}

func inc(ctx context.Context, on quorate.Executor, key string, options ...quorate.Option) (int64, error) {
	return quorate.Do(ctx, on, kv.Inc{Key: kv.Key(key)}, options...)
}

func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}
