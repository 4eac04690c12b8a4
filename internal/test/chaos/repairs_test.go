//go:build long

package chaos

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// verifyOften makes the background checks of the program follow each other closely. Release v0.3.0 ignores it.
var verifyOften = []string{"QUORATE_VERIFY_INTERVAL=100ms", "QUORATE_VERIFY_RATE=1GiB"}

// statusPause limits the requests for a status, each of which asks all members.
const statusPause = 40 * time.Millisecond

// waitStatus waits until the status of a node meets a condition, and returns that status.
func (c *cluster) waitStatus(i int, what string, condition func(status) bool) (s status) {
	c.t.Helper()
	testkit.WaitFor(c.t, fmt.Sprintf("node %d %s", i, what), func() (err error) {
		c.must(c.nodes[i].alive())
		if s, err = c.status(i, ""); err == nil && !condition(s) {
			time.Sleep(statusPause)
			err = fmt.Errorf("it reports %+v, the damage %+v and the comparison %+v", s.Integrity, s.Integrity.Damage, s.Integrity.Comparison)
		}
		return err
	})
	return s
}

// currentStatus waits until a node answers.
func (c *cluster) currentStatus(i int) status {
	c.t.Helper()
	return c.waitStatus(i, "answers", func(status) bool { return true })
}

// repairsSince returns the repairs that a node has made after a time.
func (s status) repairsSince(began time.Time) []node.Repair {
	return slices.DeleteFunc(slices.Clone(s.Integrity.Repairs), func(r node.Repair) bool { return r.At.Before(began) })
}

// waitRepair waits until a node has made a repair after a time, which must have one of some methods, and returns that.
func (c *cluster) waitRepair(i int, began time.Time, methods ...string) string {
	c.t.Helper()
	s := c.waitStatus(i, "is repaired", func(s status) bool { return len(s.repairsSince(began)) > 0 })
	repairs := s.repairsSince(began)
	if len(repairs) != 1 || !slices.Contains(methods, repairs[0].Method) {
		c.t.Fatalf("node %d has made the repairs %+v, want one with a method of %v", i, repairs, methods)
	}
	return repairs[0].Method
}

// damageRunning overwrites files of a running node, and waits until the node has repaired each with a method. A file
// that the node replaces in the course of its work, before it has verified it, is overwritten again.
func (c *cluster) damageRunning(i int, method string, kinds ...fileKind) {
	c.t.Helper()
	pending := slices.Clone(kinds)
	for deadline := time.Now().Add(testkit.Timeout); len(pending) > 0; {
		if time.Now().After(deadline) {
			c.t.Fatalf("node %d has reported no repair of %+v", i, pending)
		}
		began := time.Now()
		var spots []spot
		for _, kind := range pending {
			spots = append(spots, c.overwrite(i, kind)...)
		}
		c.waitRotGone(spots)
		verified := c.currentStatus(i).Integrity.Verified
		c.waitStatus(i, "reports its repairs", func(s status) bool {
			repairs := s.repairsSince(began)
			if k := slices.IndexFunc(repairs, func(r node.Repair) bool { return r.Method != method }); k >= 0 {
				c.t.Fatalf("node %d has made the repair %+v, want the method %s", i, repairs[k], method)
			}
			pending = slices.DeleteFunc(pending, func(kind fileKind) bool {
				return kind.transient || slices.ContainsFunc(repairs, func(r node.Repair) bool { return strings.Contains(r.Damage.Cause, kind.name) })
			})
			return len(pending) == 0 || s.Integrity.Damage == nil && s.Integrity.Verified.After(verified)
		})
	}
}

// waitAgreed waits until all nodes are ready, are the only voters, and had equal contents in a new comparison.
func (c *cluster) waitAgreed() {
	c.t.Helper()
	began := time.Now()
	for i := range c.nodes {
		c.waitReady(i)
		c.waitStatus(i, "agrees with all other members", func(s status) bool {
			compared := s.Integrity.Comparison
			return len(s.Members) == clusterSize && !slices.ContainsFunc(s.Members, func(m node.Member) bool { return !m.Voter }) &&
				s.Integrity.Damage == nil && s.Integrity.SoundAt.After(began) &&
				compared != nil && len(compared.Members) == clusterSize && len(compared.Differences) == 0
		})
	}
}

// waitVerified waits until some nodes have reread all their files from the beginning.
func (c *cluster) waitVerified(nodes ...int) {
	c.t.Helper()
	for range 2 { // the first pass may have begun earlier
		began := time.Now()
		for _, i := range nodes {
			c.waitStatus(i, "has verified its files", func(s status) bool { return s.Integrity.Verified.After(began) })
		}
	}
}

// killDuringRefill starts a node with a damaged state, and kills it once it receives a new one. It reports whether the node
// had not set the damaged state aside yet, which is the first step of the installation.
func (c *cluster) killDuringRefill(i int, damagedState string) bool {
	c.t.Helper()
	aside := c.paths(i, "damaged-*")
	c.start(i)
	isNew := func(path string) bool { return !strings.HasPrefix(path, damagedState) }
	for deadline := time.Now().Add(testkit.Timeout); !slices.ContainsFunc(c.paths(i, "state-*/*"), isNew); time.Sleep(100 * time.Microsecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("node %d has begun no refill", i)
		}
	}
	c.kill(i)
	return slices.Equal(c.paths(i, "damaged-*"), aside)
}
