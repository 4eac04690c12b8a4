package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/delay"
	"github.com/quorate/quorate/internal/test/procs"
)

// Observer is a node of a Quorate cluster that never votes. It is in Cluster.Nodes, after the voters.
type Observer struct {
	*Node
	name string
	// The other members dial advertised. If that is not listen, link forwards it.
	listen, advertised string
	link               *delay.Link
}

// AddObserver starts an observer, and waits until it is ready. If it is behindLink, the other members reach it through a proxy,
// for Observer.Move.
func (c *Cluster) AddObserver(ctx context.Context, behindLink bool) (*Observer, error) {
	first, err := c.Nodes[0].Status(ctx)
	if err != nil {
		return nil, err
	}
	addrs, err := FreeAddrs(3)
	if err != nil {
		return nil, err
	}
	name := rand.Text()
	o := &Observer{Node: &Node{Dir: filepath.Join(c.dir, name), HTTP: addrs[0]}, name: name, listen: addrs[1], advertised: addrs[1]}
	if behindLink {
		o.advertised = addrs[2]
		c.delays = append(c.delays, o)
		if err := o.Move(0); err != nil {
			return nil, err
		}
	}
	serve := procs.Serve{Dir: o.Dir, HTTP: o.HTTP, Peer: o.listen, Advertise: o.advertised, Join: []string{first.Peer}}
	o.Process = c.newProcess(len(c.Nodes), c.Nodes[0].Path, serve.Args("--never-vote", "--name", name)...)
	c.Nodes = append(c.Nodes, o.Node)
	if err := o.Start(); err != nil {
		return nil, err
	}
	return o, c.Ready(ctx, o.Node)
}

// RemoveObserver kills an observer, and removes it from the members.
func (c *Cluster) RemoveObserver(ctx context.Context, o *Observer) error {
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *Node) bool { return n == o.Node })
	return errors.Join(o.Kill(), c.Nodes[0].Post(ctx, "v1/members/remove", "", map[string]string{"member": o.name}), os.RemoveAll(o.Dir))
}

// Move sets the round trip from the other members to an observer that is behind a link. It breaks their connections.
func (o *Observer) Move(roundTrip time.Duration) (err error) {
	if err := o.Close(); err != nil {
		return err
	}
	o.link, err = delay.Listen(o.advertised, o.listen, roundTrip)
	return err
}

// Close closes the link, if there is one.
func (o *Observer) Close() error {
	if o.link == nil {
		return nil
	}
	return o.link.Close()
}
