package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// A member whose log was truncated reads the missing entries from a member that has them, in several pieces, past
// a member that lacks them too or is silent.
func TestNode_ArchiveLog_FromOtherMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		const keeper = 2
		c.change = func(i int, config *node.Config) {
			if i != keeper {
				config.SnapshotEntries, config.TrailingEntries = 4, 2
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		random, value := rand.NewChaCha8([32]byte{}), make([]byte, 200<<10)
		for range 4 {
			random.Read(value)
			if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Put{Key: "large", Value: values.Bytes(string(value))}); err != nil {
				t.Fatal(err)
			}
		}
		large := c.nodes[0].Status(t.Context()).AppliedIndex
		for c.nodes[0].Status(t.Context()).FirstIndex <= large+1 || c.nodes[1].Status(t.Context()).FirstIndex <= large+1 {
			c.inc(0, "hits")
			time.Sleep(time.Second)
		}
		c.converged()
		status := c.nodes[0].Status(t.Context())
		for _, m := range status.Members {
			if (m.FirstIndex == 1) != (m.Peer == addr(keeper)) || m.FirstIndex == 0 {
				t.Errorf("the log of %s begins at %d", m.Peer, m.FirstIndex)
			}
		}
		archive := func(ctx context.Context, i int, first, last uint64) ([]byte, error) {
			var log bytes.Buffer
			err := inner.Of(c.nodes[i]).ArchiveLog(ctx, &log, first, last)
			return log.Bytes(), err
		}
		compare := func(first, last uint64) {
			t.Helper()
			want, err := archive(t.Context(), keeper, first, last)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := archive(t.Context(), 0, first, last); err != nil || !bytes.Equal(got, want) {
				t.Errorf("entries %d to %d have %d bytes, and %d on the member that has them: %v", first, last, len(got), len(want), err)
			}
		}
		compare(1, status.AppliedIndex)
		compare(2, 2)
		c.net.LimitBandwidth(host(0), 20_000) // a piece takes 30 s
		compare(1, status.AppliedIndex)
		c.net.LimitBandwidth(host(0), 0)
		c.net.Cut(host(0), host(1))
		compare(1, status.AppliedIndex)
		c.net.Cut(host(0), host(keeper))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := archive(ctx, 0, 1, 2); !errors.Is(err, context.Canceled) || hasNoSource(err) {
			t.Errorf("with a canceled context: %v", err)
		}
		c.heal()
		c.stop(keeper)
		if _, err := archive(t.Context(), 0, 1, status.AppliedIndex); !hasNoSource(err) {
			t.Errorf("without the member that has the entries: %v", err)
		}
	})
}

// Status.FirstIndex is the first entry that a node has, also while its log is empty.
func TestStatus_FirstIndex_EmptyLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := startCluster(t, 1)
		old.inc(0, "hits")
		backup := old.mustBackup(0)
		old.close()

		c := newCluster(t, 1)
		defer c.close()
		if _, err := node.Restore(c.service, c.config(0), bytes.NewReader(backup)); err != nil {
			t.Fatal(err)
		}
		c.start(0)
		n := c.nodes[0]
		empty := n.Status(t.Context())
		for ; empty.Role == node.Forming; empty = n.Status(t.Context()) {
			time.Sleep(time.Millisecond)
		}
		c.ready()
		s := n.Status(t.Context())
		if empty.FirstIndex != s.FirstIndex {
			t.Errorf("the log begins at %d, and at %d while it ended at %d", s.FirstIndex, empty.FirstIndex, empty.LastIndex)
		}
		if err := inner.Of(n).ArchiveLog(t.Context(), io.Discard, s.FirstIndex, s.AppliedIndex); err != nil {
			t.Errorf("from the first index: %v", err)
		}
		if err := inner.Of(n).ArchiveLog(t.Context(), io.Discard, s.FirstIndex-1, s.AppliedIndex); !hasNoSource(err) {
			t.Errorf("from before the first index: %v", err)
		}
	})
}

func hasNoSource(err error) bool {
	return err != nil && strings.Contains(err.Error(), "no member that answers has the entry")
}
