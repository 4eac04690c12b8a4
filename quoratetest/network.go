package quoratetest

import (
	"context"
	"time"
)

// links holds the cuts and pauses of a cluster. In a pair of nodes the lower one is first.
type links struct {
	cut    map[[2]int]bool
	paused map[int]bool
}

func newLinks() links { return links{cut: make(map[[2]int]bool), paused: make(map[int]bool)} }

// open reports whether messages pass between two nodes.
func (l links) open(a, b int) bool {
	return a == b || !l.cut[[2]int{min(a, b), max(a, b)}] && !l.paused[a] && !l.paused[b]
}

// reaches reports whether two nodes run and messages pass between them.
func (c *Cluster) reaches(a, b *Node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.links.paused[a.index] && c.links.open(a.index, b.index) && a.running() != nil && b.running() != nil
}

// updateLinks changes the links and applies them to the network.
func (c *Cluster) updateLinks(change func(l *links)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.links)
	for _, a := range c.all() {
		for _, b := range c.all()[:a.index] {
			if c.links.open(a.index, b.index) {
				c.net.Heal(a.Name(), b.Name())
			} else {
				c.net.Cut(a.Name(), b.Name())
			}
		}
	}
}

// Cut separates the given nodes from all others, but not from each other. Connections stay open,
// and messages are delivered after Heal. Cuts are cumulative.
func (c *Cluster) Cut(nodes ...*Node) {
	inside := make(map[*Node]bool)
	for _, n := range nodes {
		inside[n] = true
	}
	c.updateLinks(func(l *links) {
		for _, a := range c.all() {
			for _, b := range c.all()[:a.index] {
				if inside[a] != inside[b] {
					l.cut[[2]int{b.index, a.index}] = true
				}
			}
		}
	})
}

// Heal undoes all cuts. Paused nodes stay paused.
func (c *Cluster) Heal() { c.updateLinks(func(l *links) { clear(l.cut) }) }

// Pause holds back all messages, calls and answers of a node until Resume. Unlike a frozen process
// the node itself keeps running: a leader that is paused for longer than an election timeout steps
// down.
func (c *Cluster) Pause(n *Node) {
	c.updateLinks(func(l *links) { l.paused[n.index] = true })
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.resumed == nil {
		n.resumed = make(chan struct{})
	}
}

// Resume undoes Pause.
func (c *Cluster) Resume(n *Node) {
	c.updateLinks(func(l *links) { delete(l.paused, n.index) })
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.resumed != nil {
		close(n.resumed)
		n.resumed = nil
	}
}

// waitResumed waits until the node is not paused or ctx ends.
func (n *Node) waitResumed(ctx context.Context) error {
	n.mu.Lock()
	resumed := n.resumed
	n.mu.Unlock()
	if resumed == nil {
		return nil
	}
	select {
	case <-resumed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// delay sets how long messages take from each node to each other one.
func (c *Cluster) delay(of func(from, to *Node) func() time.Duration) {
	for _, a := range c.all() {
		for _, b := range c.all() {
			if a != b {
				c.net.Delay(a.Name(), b.Name(), of(a, b))
			}
		}
	}
}
