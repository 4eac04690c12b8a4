package node_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// nextKeys returns a function that describes the next changes of a watch.
func nextKeys(ctx context.Context, on quorate.Executor, after uint64) (next func() string, stop func()) {
	pull, stop := iter.Pull2(kv.Watch(ctx, on, after))
	return func() string {
		changes, err, ok := pull()
		if !ok || err != nil {
			return fmt.Sprint(quorate.CodeOf(err), " ", ok)
		}
		var words []string
		if changes.Reset {
			words = append(words, "reset")
		}
		for _, c := range changes.Rows {
			words = append(words, string(c.Key))
		}
		return strings.Join(words, " ")
	}, stop
}

func (c *cluster) revision(i int) uint64 {
	c.read(i, "any")
	revision, _ := c.nodes[i].AwaitRevision(c.t.Context(), 0)
	return revision
}

// The log outlasts snapshots and restarts for Config.LogRetention, on followers too.
func TestWatch_AfterRestart_Resumes(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(_ int, config *node.Config) {
			config.SnapshotEntries, config.TrailingEntries, config.LogRetention = 1, 1, time.Minute
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.inc(0, "old")
		after := c.revision(0)
		for _, key := range []string{"c", "b", "a"} {
			c.inc(0, key)
			time.Sleep(time.Second)
		}
		for want := range strings.SplitSeq("c b a,reset a b c d old", ",") {
			for i := range c.nodes {
				c.stop(i)
				c.start(i)
				c.ready()
				next, stop := nextKeys(t.Context(), c.nodes[i], after)
				if got := next(); got != want {
					t.Errorf("node %d: got %q, want %q", i, got, want)
				}
				stop()
			}
			time.Sleep(2 * time.Minute)
			for range 3 {
				c.inc(0, "d")
				time.Sleep(time.Second)
			}
		}
	})
}

// A node without a majority says so, instead of looking like a quiet table.
func TestWatch_CutOff_YieldsErrorAndGoesOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, follower := c.routed()
		next, stop := nextKeys(t.Context(), c.nodes[follower], 0)
		defer stop()
		next()
		c.isolate(follower)
		c.inc(leader, "during")
		began := time.Now()
		if got := next(); got != "unavailable true" || time.Since(began) > 6500*time.Millisecond {
			t.Errorf("got %q after %v", got, time.Since(began))
		}
		c.heal()
		if got := next(); got != "during" {
			t.Errorf("after the partition: got %q", got)
		}
	})
}

func TestWatch_Close_DoesNotWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		ended := make(chan error)
		n := c.nodes[0]
		go func() {
			var last error
			for _, last = range kv.Watch(t.Context(), n, 0) {
			}
			ended <- last
		}()
		time.Sleep(time.Second)
		began := time.Now()
		if c.close(); time.Since(began) > time.Second {
			t.Errorf("Close took %v", time.Since(began))
		}
		if err := <-ended; !errors.Is(err, quorate.ErrClosed) || !strings.Contains(err.Error(), "the node is closing") {
			t.Errorf("the watch ended with %v", err)
		}
	})
}

// A user sees only keys that it may read, and nothing that is written after it has lost the right.
func TestWatch_Rights(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		users := auth.New(c.nodes[0], auth.Config{})
		set := func(rules string) {
			if _, err := users.Command(t.Context(), strings.Fields("SETUSER "+rules)...); err != nil {
				t.Error(err)
			}
		}
		set("ann on nopass +@read ~a* ~c*")
		set("bob on nopass +watch ~*")
		for _, key := range []string{"a", "b", "c"} {
			c.inc(0, key)
		}
		next, stop := nextKeys(auth.As(t.Context(), "ann"), c.nodes[0], 0)
		defer stop()
		if got := next(); got != "reset a c" {
			t.Errorf("all rows: got %q", got)
		}
		time.AfterFunc(time.Second, func() {
			set("ann resetkeys ~c*")
			for _, key := range []string{"a", "b", "c"} {
				c.inc(0, key)
			}
		})
		if got := next(); got != "reset c" {
			t.Errorf("with fewer rights: got %q", got)
		}
		time.Sleep(time.Second) // for the writes
		set("ann -@read")
		if got := next() + ", " + next(); got != "forbidden true,  false" {
			t.Errorf("without the right: got %q", got)
		}
		next, stop = nextKeys(auth.As(t.Context(), "bob"), c.nodes[0], 0)
		defer stop()
		if got := next(); got != "forbidden true" {
			t.Errorf("with the WATCH of Redis alone: got %q", got)
		}
	})
}
