package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// mustBackup returns a backup that node i made.
func (c *cluster) mustBackup(i int) []byte {
	c.t.Helper()
	var backup bytes.Buffer
	if err := c.nodes[i].Backup(c.t.Context(), &backup); err != nil {
		c.t.Fatalf("back up through node %d: %v", i, err)
	}
	return backup.Bytes()
}

func mustVerify(t *testing.T, backup []byte) node.BackupInfo {
	t.Helper()
	info, err := node.VerifyBackup(bytes.NewReader(backup))
	if err != nil {
		t.Fatalf("verify a backup: %v", err)
	}
	return info
}

// A backup through any node has everything that was acknowledged before.
func TestNode_Backup_IsLinearizable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		for range 5 {
			for i := range c.nodes {
				c.inc((i+1)%3, "hits")
				written, err := quorate.Do(t.Context(), c.nodes[(i+1)%3], kv.Inc{Key: "other"})
				if err != nil {
					t.Fatal(err)
				}
				info := mustVerify(t, c.mustBackup(i))
				hash, index, err := inner.Of(c.nodes[c.leader()]).ContentHash(t.Context())
				if err != nil || info.ContentHash != hash || info.Index != index {
					t.Fatalf("after %d calls the backup of node %d is %+v; the leader has content %s at index %d (%v)", 2*written, i, info, hash, index, err)
				}
				if info.Keys != 2 || info.Service != "kv" || info.Cluster != c.nodes[i].Cluster() || info.Revision == 0 || info.MadeAt.IsZero() {
					t.Errorf("the backup is described as %+v", info)
				}
			}
		}
	})
}

// blockedWriter blocks until it is released.
type blockedWriter struct{ released chan struct{} }

func (w blockedWriter) Write(p []byte) (int, error) {
	<-w.released
	return len(p), nil
}

func TestNode_Backup_OneAtATime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		blocked := blockedWriter{make(chan struct{})}
		var first sync.WaitGroup
		first.Go(func() {
			if err := c.nodes[0].Backup(t.Context(), blocked); err != nil {
				t.Errorf("the first backup: %v", err)
			}
		})
		synctest.Wait()
		if err := c.nodes[0].Backup(t.Context(), io.Discard); quorate.CodeOf(err) != quorate.CodeOverloaded {
			t.Errorf("a second backup at the same time: %v", err)
		}
		c.inc(0, "hits") // writes go on
		close(blocked.released)
		first.Wait()
		c.mustBackup(0)
	})
}

// A backup that is under way keeps no node from closing, and ends with an error.
func TestNode_Backup_WhileTheNodeCloses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		c.inc(0, "hits")
		blocked := blockedWriter{make(chan struct{})}
		ended := make(chan error, 1)
		n := c.nodes[0]
		go func() { ended <- n.Backup(t.Context(), blocked) }()
		synctest.Wait()
		began := time.Now()
		c.close()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the node needs %v to close", took)
		}
		close(blocked.released)
		if err := <-ended; err == nil {
			t.Error("a backup of a closed node is complete")
		}
		if err := n.Backup(t.Context(), io.Discard); err == nil {
			t.Error("a closed node makes a backup")
		}
	})
}

func TestNode_Backup_Fails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		i := c.follower()
		c.isolate(i)
		if err := c.nodes[i].Backup(t.Context(), io.Discard); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("without the leader: %v", err)
		}
		c.heal()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.nodes[i].Backup(ctx, io.Discard); err == nil {
			t.Error("a canceled backup is complete")
		}
		reader, writer := io.Pipe()
		reader.Close()
		if err := c.nodes[i].Backup(t.Context(), writer); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("to a broken pipe: %v", err)
		}
	})
}

// No part of a backup is valid, nor is one with a flipped bit or anything behind it.
func TestVerifyBackup_Damaged(t *testing.T) {
	testkit.Long(t)
	var backup []byte
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "visits"}, quorate.Once("once")); err != nil {
			t.Fatal(err)
		}
		backup = c.mustBackup(0)
	})
	mustVerify(t, backup)
	for i := range 8 * len(backup) {
		damaged := bytes.Clone(backup)
		damaged[i/8] ^= 1 << (i % 8)
		if info, err := node.VerifyBackup(bytes.NewReader(damaged)); err == nil {
			t.Errorf("with bit %d of %d flipped it is valid: %+v", i, 8*len(backup), info)
		}
	}
	for n := range backup {
		if _, err := node.VerifyBackup(bytes.NewReader(backup[:n])); err == nil {
			t.Errorf("the first %d of %d bytes are valid", n, len(backup))
		}
	}
	if _, err := node.VerifyBackup(bytes.NewReader(append(backup, 0))); err == nil {
		t.Error("with another byte at the end it is valid")
	}
}

// If the leader has a schedule, every node shows the backups of the leader.
func TestStatus_Backups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			config.Backups = func() node.BackupStatus { return node.BackupStatus{Failures: uint64(i + 1)} }
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		for i, n := range c.nodes {
			if got := n.Status(t.Context()).Backups; got == nil || got.Failures != uint64(c.leader()+1) {
				t.Errorf("node %d shows %+v, and node %d leads", i, got, c.leader())
			}
		}
	})
}
