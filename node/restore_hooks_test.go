package node_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// serials is a service with numbers of its own. Its function for a restore fails while *broken is true.
func serials(broken *bool) *quorate.Service {
	return quorate.Define(kv.Service.Name(), kv.Service, quorate.OnRestore("skip", func(tx *quorate.Tx) error {
		if *broken {
			return errors.New("out of order")
		}
		_, err := kv.Put{Key: "serial", Value: values.Int(int64(tx.Revision()))}.Apply(tx)
		return err
	}))
}

func TestOnRestore_NumbersRiseInEachHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, broken := newCluster(t, 3), false
		defer c.close()
		c.service = serials(&broken)
		startAll := func() {
			for i := range 3 {
				c.start(i)
			}
			c.ready()
		}
		startAll()
		backup, last := c.mustBackup(0), c.inc(0, "serial")
		mustHaveJumped := func() {
			t.Helper()
			if first := c.read(0, "serial"); first <= last {
				t.Errorf("the first read finds %d after %d", first, last)
			}
			last = c.inc(0, "serial")
		}
		if last != 1 {
			t.Errorf("a new cluster begins at %d", last)
		}
		for range 2 {
			c.restoreFirst(backup)
			broken = true
			_, err := node.Start(c.service, c.config(0))
			wantErrorWith(t, "Start", err, "on restore skip: out of order")
			broken = false
			startAll()
			mustHaveJumped()
			c.voters(3, 0)
			c.converged()
		}
		c.startAgain(0)
		if got := c.read(0, "serial"); got != last {
			t.Errorf("a restart changes %d to %d", last, got)
		}
		c.stop(1)
		c.stop(2)
		time.Sleep(3 * time.Second)
		c.recover(0)
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatal(stopped)
		}
		mustHaveJumped()
	})
}

func TestNode_TermSizeAndRevisionOfView(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.forceLeader(c.follower())
		c.putRandom(0, 4, 50_000)
		n := c.nodes[c.follower()]
		for _, db := range []quorate.DB{n, quoratetest.NewLocal(t, kv.Service)} {
			var stored, read uint64
			err := db.View(t.Context(), func(view *quorate.View) error {
				read = view.Revision()
				return nil
			}, quorate.RevisionInto(&stored))
			if err != nil || stored != read || read == 0 {
				t.Errorf("%T: View read revision %d and stored %d: %v", db, read, stored, err)
			}
		}
		if s := n.Status(t.Context()); n.Term() != s.Term || s.StateBytes < 200_000 || s.StateBytes > 2_000_000 {
			t.Errorf("Term is %d; the status has the term %d and %d bytes", n.Term(), s.Term, s.StateBytes)
		}
	})
}

func TestOnRestore_TableAwaitsItsMigration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, old := newCluster(t, 1), quorate.NewTable[string, int]("serials")
		defer c.close()
		c.service = quorate.Define("serials", old)
		c.start(0)
		c.ready()
		if err := c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { old.Put(tx, "", 1); return nil }); err != nil {
			t.Fatal(err)
		}
		renamed := quorate.NewTable[string, int]("numbers")
		next := quorate.Define("serials", renamed, quorate.Rename(old, renamed), quorate.OnRestore("skip", func(tx *quorate.Tx) error {
			renamed.Put(tx, "", 2)
			return nil
		}))
		_, err := node.Restore(next, node.Config{Dir: t.TempDir()}, bytes.NewReader(c.mustBackup(0)))
		wantErrorWith(t, "Restore", err, "use the release that wrote the data")
	})
}

func TestConfigRestore_FromRows_RunsTriggers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = quorate.Define(kv.Service.Name(), kv.Service, quorate.Trigger("mark", func(tx *quorate.Tx) (err error) {
			if _, err = (kv.Get{Key: "marked"}).Read(&tx.View); err != nil {
				_, err = kv.Put{Key: "marked", Value: values.Int(7)}.Apply(tx)
			}
			return err
		}))
		c.change = func(_ int, config *node.Config) {
			config.Restore = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(`{"revision":5}`)), nil }
		}
		c.start(0)
		c.ready()
		time.Sleep(time.Second)
		if got := c.read(0, "marked"); got != 7 {
			t.Errorf("the trigger has stored %d", got)
		}
	})
}
