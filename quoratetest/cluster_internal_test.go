package quoratetest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
)

// These tests break a cluster on purpose and check that the end of the test finds it.

// put, get and nap are a small service.
type (
	put struct{ Key, Value string }
	get struct{ Key string }
	nap struct{ For time.Duration }
)

func (p put) Apply(tx *quorate.Tx) (int64, error) {
	stored.Put(tx, p.Key, p.Value)
	return int64(len(p.Value)), nil
}

func (g get) Read(v *quorate.View) (string, error) {
	value, _ := stored.Get(v, g.Key)
	return value, nil
}

func (n nap) Apply(*quorate.Tx) (int64, error) {
	time.Sleep(n.For)
	return 0, nil
}

var stored = quorate.NewTable[string, string]("stored")

var testOperations = quorate.Define("store", stored, quorate.Write[put]("PUT", ""), quorate.Read[get]("GET", ""), quorate.Write[nap]("NAP", ""))

// lingers is the life of a goroutine that is leaked on purpose.
const lingers = time.Minute

// ends runs a test in a bubble and returns its failures.
func ends(t *testing.T, test func(t testing.TB, c *Cluster)) (found []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		found = Fails(func(t testing.TB) { test(t, NewCluster(t, testOperations, 3)) })
		time.Sleep(lingers) // until leaked goroutines have ended
	})
	return found
}

func mustPut(t testing.TB, on quorate.Executor) {
	t.Helper()
	if _, err := quorate.Do(context.Background(), on, put{"key", "value"}); err != nil {
		t.Fatal(err)
	}
}

func mustSay(t *testing.T, found []string, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(found, "\n"), want) {
		t.Errorf("the test fails with %q, want %q", found, want)
	}
}

func TestCluster_End_PassesASoundCluster(t *testing.T) {
	if found := ends(t, func(t testing.TB, c *Cluster) { mustPut(t, c) }); len(found) > 0 {
		t.Errorf("the test fails with %q", found)
	}
}

func TestCluster_End_FindsDifferentStates(t *testing.T) {
	mustSay(t, ends(t, func(t testing.TB, c *Cluster) {
		mustPut(t, c)
		n := c.all()[1]
		c.Stop(n)
		spoil(t, n.disk)
	}), "the states differ at log index")
}

// spoil changes the state without a log entry.
func spoil(t testing.TB, disk *vfs.MemFS) {
	t.Helper()
	s, err := storage.Open(storage.Options{FS: disk, Dir: dataDir + "/state-1", Log: discardLog()})
	if err != nil {
		t.Fatal(err)
	}
	view := s.View()
	batch := view.Begin()
	batch.Set(storage.Data, []byte("spoiled"), nil)
	batch.Accept()
	err = errors.Join(batch.Commit(s.Meta()), s.Flush())
	view.Release()
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestCluster_End_FindsALostCommand(t *testing.T) {
	mustSay(t, ends(t, func(t testing.TB, c *Cluster) {
		mustPut(t, c)
		c.answers.commands[c.answers.newest()+100] = command{text: "PUT of nobody"}
	}), "PUT of nobody was acknowledged at revision")
}

func TestCluster_End_FindsALeakedGoroutine(t *testing.T) {
	testkit.Long(t)
	mustSay(t, ends(t, func(t testing.TB, c *Cluster) {
		mustPut(t, c)
		// by a goroutine of a node
		err := c.runLabeled(func() error {
			go func() { go time.Sleep(lingers) }()
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}), "1 goroutines are left after the cluster was stopped")
}

func TestCluster_End_FindsAStoppedNode(t *testing.T) {
	mustSay(t, ends(t, func(t testing.TB, c *Cluster) {
		mustPut(t, c)
		if err := c.All()[0].Node().Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}), "n1 stopped by itself")
}

func TestCluster_End_AddsNothingToAFailedTest(t *testing.T) {
	found := ends(t, func(t testing.TB, c *Cluster) {
		c.Kill(c.All()[0])
		c.Kill(c.All()[1])
		t.Error("the user is not content")
	})
	if len(found) != 1 {
		t.Errorf("the test fails with %q", found)
	}
}

// The logs are truncated during the test.
func TestFindLost_NeedsAMajorityOfDisks(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, testOperations, 3, discardLog(), limits{snapshotEntries: 10, trailingEntries: 5})
		t.Cleanup(c.end)
		if err := c.open(); err != nil {
			t.Fatal(err)
		}
		images := func() (images []image) {
			c.WaitConverged()
			for _, n := range c.all() {
				images = append(images, n.running().image(n.Name()))
			}
			return images
		}
		for range 40 {
			mustPut(t, c)
		}
		time.Sleep(time.Minute)
		before := images()
		mustPut(t, c)
		after := images()
		if log, err := after[0].held(); err != nil || log.truncated < 10 {
			t.Errorf("the log was truncated at revision %d, %v", log.truncated, err)
		}
		if err := findLost(c.answers.answeredCommands(), []image{before[0], after[1], after[2]}); err != nil {
			t.Errorf("with two of three disks: %v", err)
		}
		err := findLost(c.answers.answeredCommands(), []image{before[0], before[1], after[2]})
		if err == nil || !strings.Contains(err.Error(), "and lost: after a loss of power it would be on 1 of 3 disks") {
			t.Errorf("with one of three disks: %v", err)
		}
	})
}

// Unsynced writes are lost when a node is killed, but not when it is stopped.
func TestCluster_Kill_LosesUnsyncedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, testOperations, 3)
		for _, way := range []struct {
			stop  func(*Node)
			stays bool
		}{{c.Kill, false}, {c.Stop, true}} {
			n := c.Follower()
			file, err := n.running().disk.Create(dataDir+"/note", vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			if err := file.Close(); err != nil {
				t.Fatal(err)
			}
			way.stop(n)
			if _, err := n.disk.Stat(dataDir + "/note"); (err == nil) != way.stays {
				t.Errorf("the file exists: %v, want %v", err == nil, way.stays)
			}
			c.Start(n)
			c.WaitConverged()
		}
	})
}

// No client receives an answer that a node sends after it was killed.
func TestCluster_Kill_DropsAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, testOperations, 1)
		n := c.all()[0]
		said := make(chan error, 1)
		go func() {
			_, err := quorate.Do(context.Background(), n, nap{500 * time.Millisecond})
			said <- err
		}()
		time.Sleep(400 * time.Millisecond)
		c.Kill(n)
		if err := <-said; !quorate.OutcomeUnknown(err) {
			t.Errorf("the call returned %v", err)
		}
		c.Start(n)
	})
}
