package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/values"
)

// loopbackCluster is three voters and an observer with the disk and the network of the machine, which RecoverDirectory uses.
type loopbackCluster struct {
	t       *testing.T
	configs [4]node.Config
	nodes   [4]*node.Node
}

func startOnLoopback(t *testing.T, credentials pki.Peers) *loopbackCluster {
	c, addrs := &loopbackCluster{t: t}, testkit.FreeAddrs(t, 4)
	for i := range c.configs {
		config := node.Config{Name: host(i), Dir: t.TempDir(), Peer: addrs[i], Join: addrs[:3], NeverVote: i == 3, PeerTLS: credentials}
		c.configs[i] = platform.With(config, platform.Platform{SegmentBytes: 128 << 10})
	}
	t.Cleanup(func() { c.stop(0, 1, 2, 3) }) // after TempDir, so that the nodes stop before their directories are removed
	c.start(0, 1, 2, 3)
	_, err := c.nodes[0].Init(testkit.Context(t), node.InitOptions{})
	noError(t, err)
	return c
}

func (c *loopbackCluster) start(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		n, err := node.Start(kv.Service, c.configs[i])
		noError(c.t, err)
		c.nodes[i] = n
	}
}

func (c *loopbackCluster) stop(nodes ...int) {
	for _, i := range nodes {
		if c.nodes[i] != nil {
			_ = c.nodes[i].Close(testkit.Context(c.t)) // it may have stopped by itself
			c.nodes[i] = nil
		}
	}
}

// await waits until all nodes have a value for the key "color". It restarts those that ask for it.
func (c *loopbackCluster) await(color string) {
	c.t.Helper()
	testkit.WaitFor(c.t, "the color "+color, func() (err error) {
		for i, n := range c.nodes {
			if errors.Is(n.Err(), node.ErrRestart) {
				c.stop(i)
				c.start(i)
			}
			err = errors.Join(err, c.nodes[i].Health())
		}
		for i := 0; i < len(c.nodes) && err == nil; i++ {
			var value values.Value
			if value, err = quorate.Ask(c.t.Context(), c.nodes[i], kv.Get{Key: "color"}); err == nil && value.Text() != color {
				err = errors.New(host(i) + " has " + value.Text())
			}
		}
		return err
	})
}

func (c *loopbackCluster) put(color string) {
	c.t.Helper()
	testkit.WaitFor(c.t, "a write", func() error {
		_, err := quorate.Do(c.t.Context(), c.nodes[0], kv.Put{Key: "color", Value: values.Bytes(color)})
		return err
	})
	c.await(color)
}

// copyOf returns a copy of the directory of a node.
func (c *loopbackCluster) copyOf(i int) string {
	c.t.Helper()
	dir := c.t.TempDir()
	c.stop(i)
	noError(c.t, os.CopyFS(dir, os.DirFS(c.configs[i].Dir)))
	c.start(i)
	return dir
}

func TestRecoverDirectory_CopyBesideProduction_IsRefused(t *testing.T) {
	c := startOnLoopback(t, nil)
	c.put("green")
	drill := c.copyOf(2)
	c.await("green")
	testkit.WaitFor(t, "a refusal that names all nodes", func() error {
		_, err := node.RecoverDirectory(kv.Service, drill, false)
		for _, config := range c.configs {
			if err == nil || !strings.Contains(err.Error(), "would stop") || !strings.Contains(err.Error(), config.Name+" at "+config.Peer) {
				return errors.Join(errors.New(config.Name+" is not named"), err)
			}
		}
		return nil
	})
}

func TestRecoverDirectory_NamesMembersThatNeedCredentials(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	noError(t, os.WriteFile(file, []byte(pki.NewSecret()), 0o600))
	c := startOnLoopback(t, must(pki.OpenSecret(file, slog.New(slog.DiscardHandler))))
	c.put("green")
	c.stop(1, 2, 3)
	testkit.WaitFor(t, "the name of the running member", func() error {
		found, err := node.RecoverDirectory(kv.Service, c.configs[2].Dir, false)
		if err == nil && (!slices.Equal(found.Stops, []string{"n0 at " + c.configs[0].Peer}) || found.Members[0].Lost || !found.Members[1].Lost) {
			err = fmt.Errorf("it has found %+v", found)
		}
		return err
	})
}

// The steps are those of the manual. The observer has followed the restore, and runs all the time.
func TestRecoverDirectory_UndoesARestore(t *testing.T) {
	c := startOnLoopback(t, nil)
	c.put("old")
	var backup bytes.Buffer
	noError(t, c.nodes[0].Backup(testkit.Context(t), &backup))
	c.put("green")
	replaceVoters := func() {
		c.stop(0, 1, 2)
		for i := range 3 {
			c.configs[i].Dir = t.TempDir()
		}
	}
	original := c.configs[0].Dir
	replaceVoters()
	_, err := node.Restore(kv.Service, c.configs[0], &backup)
	noError(t, err)
	c.start(0, 1, 2)
	c.await("old")
	if _, err := node.RecoverDirectory(kv.Service, original, true); err == nil || !strings.Contains(err.Error(), "stop the nodes of that cluster first") {
		t.Fatalf("beside the restored cluster, RecoverDirectory = %v", err)
	}

	replaceVoters()
	testkit.WaitFor(t, "the observer to miss its leader", func() error {
		_, err := node.RecoverDirectory(kv.Service, original, true)
		return err
	})
	c.configs[0].Dir = original
	c.start(0, 1, 2)
	c.await("green")
}
