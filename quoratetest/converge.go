package quoratetest

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/node"
)

// converge waits until all running nodes have applied the same log, and compares their states.
func (c *Cluster) converge() error {
	var why string
	for end := time.Now().Add(waitMax); time.Now().Before(end); time.Sleep(pollInterval) {
		var same bool
		if same, why = c.sameLog(); !same {
			continue
		}
		same, err := c.sameState()
		if err != nil {
			return err
		}
		if same {
			return nil
		}
	}
	return fmt.Errorf("the nodes have not converged after %v: %s", waitMax, why)
}

// sameLog reports whether all running nodes have applied the same log, with everything that was
// acknowledged. progress says how far each of them is.
func (c *Cluster) sameLog() (same bool, progress string) {
	var lines []string
	var first *node.Status
	same = true
	for _, n := range c.all() {
		l := n.running()
		if l == nil {
			lines = append(lines, n.Name()+" is not running")
			same = same && len(n.lock) == 0 // or else it may be restarting
			continue
		}
		s := l.status()
		lines = append(lines, fmt.Sprintf("%s is %s in term %d at revision %d, applied index %d, commit index %d, last index %d",
			n.Name(), s.Role, s.Term, s.Revision, s.AppliedIndex, s.CommitIndex, s.LastIndex))
		if first == nil {
			first = &s
		}
		same = same && s.Leader != "" && s.AppliedIndex == first.AppliedIndex && s.CommitIndex == first.CommitIndex &&
			s.LastIndex == first.LastIndex && s.Revision >= c.answers.newest()
	}
	if first == nil {
		return false, "no node runs"
	}
	return same, strings.Join(lines, "; ")
}

// sameState compares the contents of all running nodes. It returns false if the log grew meanwhile.
func (c *Cluster) sameState() (same bool, err error) {
	var first *Node
	var content string
	var at uint64
	for _, n := range c.all() {
		l := n.running()
		if l == nil {
			continue
		}
		hash, index, err := inner.Of(l.node).ContentHash(context.Background())
		if c.isOutdated(l.service, l.node.Err()) {
			return false, nil // it is about to be upgraded
		}
		if err != nil {
			return false, fmt.Errorf("read the state of %s: %w", n.Name(), err)
		}
		status := l.status()
		if status.AppliedIndex != index {
			return false, nil
		}
		mine := fmt.Sprintf("content %s and log hash %s", hash, status.StateHash)
		switch {
		case first == nil:
			first, content, at = n, mine, index
		case index != at:
			return false, nil
		case mine != content:
			return false, fmt.Errorf("the states differ at log index %d: %s has %s, and %s has %s", at, first.Name(), content, n.Name(), mine)
		}
	}
	return true, nil
}

// end runs the final checks and stops all nodes.
func (c *Cluster) end() {
	c.t.Helper()
	var images []image
	if !c.t.Failed() {
		images = c.recoverAll()
	}
	for _, n := range c.all() {
		c.Resume(n)
		n.exclusive(func() {
			if err := n.stop(ended()); err != nil && !c.t.Failed() {
				c.t.Error(err)
			}
		})
	}
	c.running.Wait()
	if err := findLost(c.answers.answeredCommands(), images); err != nil {
		c.t.Error(err)
	}
	if left := c.leakedGoroutines(); len(left) > 0 {
		c.t.Errorf("%d goroutines are left after the cluster was stopped:\n%s", len(left), strings.Join(left, "\n\n"))
	}
}

// recoverAll undoes all faults, waits until the nodes have converged, and returns the voters' disks as they
// would be after a loss of power.
func (c *Cluster) recoverAll() (images []image) {
	c.t.Helper()
	c.Heal()
	for _, n := range c.all() {
		c.Resume(n)
		var err error
		n.exclusive(func() { err = n.start() })
		if err != nil {
			c.t.Error(err)
			return nil
		}
	}
	if err := c.converge(); err != nil {
		c.t.Error(err)
		return nil
	}
	for _, n := range c.voters() {
		if l := n.running(); l != nil {
			images = append(images, l.image(n.Name()))
		}
	}
	return images
}
