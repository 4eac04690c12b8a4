package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// inWaitingCluster runs f with new nodes, all of which have started. change may be nil.
func inWaitingCluster(t *testing.T, size int, change func(int, *node.Config), f func(t *testing.T, c *cluster)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, size)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			if config.Name, config.Alone = host(i), false; change != nil {
				change(i, config)
			}
		}
		for i := range size {
			c.start(i)
		}
		f(t, c)
	})
}

// tryInit sends init through a node, for up to 20 s.
func (c *cluster) tryInit(i, voters int) (node.InitResult, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	return c.nodes[i].Init(ctx, node.InitOptions{Voters: voters})
}

// wantInitError checks the error of init through a node.
func (c *cluster) wantInitError(i int, code quorate.Code, texts ...string) {
	c.t.Helper()
	result, err := c.tryInit(i, 0)
	if quorate.CodeOf(err) != code || result.Founded {
		c.t.Errorf("init through %s returned %+v, %v; want the code %s", host(i), result, err, code)
	}
	for _, text := range texts {
		wantErrorWith(c.t, "init", err, text)
	}
}

// wantWaiting checks that some nodes are in no cluster, and stay so.
func (c *cluster) wantWaiting(nodes ...int) {
	c.t.Helper()
	time.Sleep(20 * time.Second)
	for _, i := range nodes {
		if n := c.nodes[i]; n.Cluster() != "" || n.Health() == nil || n.Err() != nil {
			c.t.Fatalf("%s is in the cluster %q, and says %v", host(i), n.Cluster(), n.Health())
		}
	}
}

// threeAndObservers makes the nodes after n2 observers, which no list names.
func threeAndObservers(i int, config *node.Config) {
	config.Join, config.NeverVote = config.Join[:3], i > 2
}

// backupOfOneHit returns a backup in which the counter hits is 1.
func backupOfOneHit(t *testing.T) (backup []byte) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup = c.mustBackup(0)
	})
	return backup
}

func opener(backup []byte) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(backup)), nil }
}

func TestInit_WithoutIt_NodesWaitAndSayWhatToRun(t *testing.T) {
	var log logBuffer
	change := func(_ int, config *node.Config) {
		config.Log, config.InitCommand = slog.New(slog.NewTextHandler(&log, nil)), "shop init"
	}
	for _, size := range []int{1, 3} {
		inWaitingCluster(t, size, change, func(t *testing.T, c *cluster) {
			c.wantWaiting(0, size-1)
			_, written := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"})
			for what, err := range map[string]error{"Do": written, "Status": errors.New(c.nodes[0].Status(t.Context()).Summary), "log": errors.New(log.String())} {
				wantErrorWith(t, what, err, "run `shop init` once")
				wantErrorWith(t, what, err, "if the cluster has had data, do not")
			}
			first, err := c.tryInit(size-1, 0)
			if want := (node.InitResult{Founded: true, Cluster: c.nodes[0].Cluster(), Leader: host(0)}); err != nil || first != want {
				t.Fatalf("init returned %+v, %v; want %+v", first, err, want)
			}
			c.inc(0, "hits")
			if again, err := c.tryInit(0, 5); err != nil || again.Founded || again.Cluster != first.Cluster || c.read(0, "hits") != 1 {
				t.Errorf("the second init returned %+v, %v", again, err)
			}
		})
	}
}

func TestInit_AtOnceOnEachNode_GivesOneCluster(t *testing.T) {
	for name, change := range map[string]func(int, *node.Config){
		"one list":           nil,
		"rotated lists":      func(i int, config *node.Config) { config.Join = slices.Concat(config.Join[i:], config.Join[:i]) },
		"lists without self": func(i int, config *node.Config) { config.Join = slices.Delete(config.Join, i, i+1) },
	} {
		t.Run(name, func(t *testing.T) {
			inWaitingCluster(t, 3, change, func(t *testing.T, c *cluster) {
				var inits sync.WaitGroup
				var founders atomic.Int32
				for i, voters := range []int{3, 1, 0} {
					inits.Go(func() {
						result, err := c.tryInit(i, voters)
						if err != nil || result.Cluster != c.nodes[0].Cluster() {
							t.Errorf("init through %s returned %+v, %v", host(i), result, err)
						}
						if result.Founded {
							founders.Add(1)
						}
					})
				}
				inits.Wait()
				c.ready()
				if hits := c.inc(0, "hits") + c.inc(1, "hits") + c.inc(2, "hits"); hits != 1+2+3 || founders.Load() != 1 {
					t.Errorf("%d inits have founded, and the counts add up to %d", founders.Load(), hits)
				}
			})
		})
	}
}

func TestInit_ThroughAnotherNode_FoundsTheListedOnes(t *testing.T) {
	for name, change := range map[string]func(*node.Config){
		"an observer":           func(config *node.Config) { config.NeverVote = true },
		"an unlisted node":      func(*node.Config) {},
		"one with a short list": func(config *node.Config) { config.Join = config.Join[2:] },
	} {
		t.Run(name, func(t *testing.T) {
			inWaitingCluster(t, 4, func(i int, config *node.Config) {
				if config.Join = config.Join[:3]; i == 3 {
					change(config)
				}
			}, func(t *testing.T, c *cluster) {
				if result, err := c.tryInit(3, 0); err != nil || !result.Founded {
					t.Fatalf("init returned %+v, %v", result, err)
				}
				c.voters(3, 1)
				if c.nodes[3].Self().Voter {
					t.Error("the unlisted node votes")
				}
			})
		})
	}
}

func TestInit_Voters_AreTheFirstInTheList(t *testing.T) {
	inWaitingCluster(t, 5, func(_ int, config *node.Config) { slices.Reverse(config.Join) }, func(t *testing.T, c *cluster) {
		if _, err := c.tryInit(0, 10); quorate.CodeOf(err) != quorate.CodeInvalid {
			t.Errorf("ten voters: %v", err)
		}
		if _, err := c.tryInit(0, 3); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		c.voters(3, 2)
		if c.nodes[0].Self().Voter || c.nodes[1].Self().Voter {
			t.Errorf("the members are %+v", c.nodes[0].Members())
		}
	})
}

func TestInit_WaitsForANode_AndLeavesNothingBehind(t *testing.T) {
	inWaitingCluster(t, 3, nil, func(t *testing.T, c *cluster) {
		c.stop(2)
		c.wantInitError(1, quorate.CodeUnavailable, addr(2)+" does not answer")
		c.start(2)
		c.wantWaiting(0, 1, 2)

		c.stop(0)
		done := make(chan error)
		go func() {
			_, err := node.InitAt(t.Context(), node.Config{Dial: c.net.Host("operator").Dial}, addr(0), node.InitOptions{})
			done <- err
		}()
		time.Sleep(time.Minute)
		c.start(0)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		c.voters(3, 0)
	})
}

func TestInit_NodeCloses_Returns(t *testing.T) {
	inWaitingCluster(t, 2, nil, func(t *testing.T, c *cluster) {
		c.stop(1)
		n := c.nodes[0]
		time.AfterFunc(time.Second, func() { n.Close(t.Context()) })
		if _, err := n.Init(t.Context(), node.InitOptions{}); !errors.Is(err, quorate.ErrClosed) {
			t.Errorf("init returned %v", err)
		}
	})
}

func TestInit_NodesThatDisagree_FoundNothing(t *testing.T) {
	restore := func(config *node.Config, from string) { config.Restore, config.RestoreFrom = opener(nil), from }
	for name, tt := range map[string]struct {
		change func(int, *node.Config)
		code   quorate.Code
		want   string
	}{
		"a short list": {func(i int, config *node.Config) { config.Join = config.Join[:3-i%2] }, quorate.CodeFailed, "disagree on --join"},
		"one backup": {func(i int, config *node.Config) {
			if i == 2 {
				restore(config, "monday")
			}
		}, quorate.CodeFailed, "disagree on --restore: n0 at n0:7302 has none, and n2 at n2:7302 has monday"},
		"two backups": {func(i int, config *node.Config) { restore(config, fmt.Sprint("day", i/2)) }, quorate.CodeFailed, "has day1"},
		"one name":    {func(i int, config *node.Config) { config.Name = host(i / 2) }, quorate.CodeFailed, "the same name"},
		"a stale name": {func(_ int, config *node.Config) {
			dial := config.Dial
			config.Dial = func(ctx context.Context, to string) (net.Conn, error) { return dial(ctx, min(to, addr(1))) }
		}, quorate.CodeUnavailable, "n1:7302 and n2:7302 in --join lead to the same node"},
	} {
		t.Run(name, func(t *testing.T) {
			inWaitingCluster(t, 3, tt.change, func(t *testing.T, c *cluster) {
				c.wantInitError(0, tt.code, tt.want)
				if result, err := c.tryInit(1, 0); err == nil {
					t.Errorf("init through the second node returned %+v", result)
				}
				c.wantWaiting(0, 1, 2)
			})
		})
	}
}

func TestInit_MemberWithoutALeader_IsNamed(t *testing.T) {
	inWaitingCluster(t, 3, nil, func(t *testing.T, c *cluster) {
		c.ready()
		loseDisk(c, 0)
		loseDisk(c, 1)
		c.start(0)
		c.start(1)
		for i := range 3 {
			c.wantInitError(i, quorate.CodeFailed, "n2 at n2:7302 is a member of cluster "+c.nodes[2].Cluster(), "run recover")
		}
		c.wantWaiting(0, 1)
	})
}

func TestInit_MembersThatDial_AreNamed(t *testing.T) {
	inWaitingCluster(t, 5, func(_ int, config *node.Config) { config.Join = config.Join[:2] }, func(t *testing.T, c *cluster) {
		if _, err := c.tryInit(0, 5); err != nil {
			t.Fatal(err)
		}
		c.voters(5, 0)
		loseDisk(c, 0)
		loseDisk(c, 1)
		time.Sleep(5 * time.Second)
		c.start(0)
		c.start(1)
		c.wantInitError(1, quorate.CodeFailed, "has data of cluster "+c.nodes[2].Cluster(), "to --join")
		c.wantWaiting(0, 1)
		wantErrorWith(t, "Health", c.nodes[0].Health(), "has data of cluster")

		// A dial from before init is no trace.
		for i := 2; i < 5; i++ {
			c.stop(i)
		}
		if result, err := c.tryInit(0, 0); err != nil || !result.Founded {
			t.Errorf("init returned %+v, %v", result, err)
		}
	})
}

// The cluster has no member at those addresses any more, so nobody pings them.
func TestInit_AtTheAddressesOfRemovedMembers_IsRefused(t *testing.T) {
	inWaitingCluster(t, 5, func(_ int, config *node.Config) { config.Join = config.Join[:2] }, func(t *testing.T, c *cluster) {
		if _, err := c.tryInit(0, 5); err != nil {
			t.Fatal(err)
		}
		c.voters(5, 0)
		time.Sleep(15 * time.Second)
		loseDisk(c, 0)
		loseDisk(c, 1)
		time.Sleep(5 * time.Second)
		for i := range 2 {
			if err := c.nodes[2].RemoveMember(t.Context(), host(i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(15 * time.Second)
		c.start(0)
		c.start(1)
		c.wantInitError(1, quorate.CodeFailed, "has data of cluster "+c.nodes[2].Cluster())
	})
}

func TestInit_DamagedObserver_BlocksNoRestore(t *testing.T) {
	var restore func() (io.ReadCloser, error)
	inWaitingCluster(t, 4, func(i int, config *node.Config) {
		threeAndObservers(i, config)
		config.Restore = restore
	}, func(t *testing.T, c *cluster) {
		c.ready()
		c.inc(3, "hits")
		restore = opener(c.mustBackup(0))
		c.stop(3)
		file, err := c.disks[3].Create("data/node.json", vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		file.Close()
		for i := range 3 {
			loseDisk(c, i)
		}
		for i := range 3 {
			c.start(i)
		}
		ctx, stop := context.WithCancel(t.Context())
		var observer sync.WaitGroup
		defer observer.Wait()
		defer stop()
		observer.Go(func() {
			if n, err := node.Open(ctx, kv.Service, c.config(3)); err == nil {
				n.Close(t.Context())
			} else if ctx.Err() == nil {
				t.Errorf("the observer has stopped: %v", err)
			}
		})
		time.Sleep(5 * time.Second)
		if result, err := c.tryInit(0, 0); err != nil || !result.Restored {
			t.Errorf("the restore returned %+v, %v", result, err)
		}
	})
}

func TestInit_ObserverWithData_BlocksAllButARestore(t *testing.T) {
	for _, listed := range []bool{false, true} {
		var restore func() (io.ReadCloser, error)
		inWaitingCluster(t, 4, func(i int, config *node.Config) {
			if config.Restore, config.NeverVote = restore, i == 3; !listed {
				threeAndObservers(i, config)
			}
		}, func(t *testing.T, c *cluster) {
			c.ready()
			c.inc(3, "hits")
			backup := c.mustBackup(0)
			loseVoters := func() {
				for i := range 3 {
					loseDisk(c, i)
				}
				for i := range 3 {
					c.start(i)
				}
			}
			loseVoters()
			c.wantInitError(0, quorate.CodeFailed, addr(3), "run recover")
			restore = opener(backup)
			loseVoters()
			if result, err := c.tryInit(1, 0); err != nil || !result.Restored || c.read(1, "hits") != 1 {
				t.Fatalf("the restore returned %+v, %v", result, err)
			}
			stopped(t, c.nodes[3], "as after a restore")
			c.start(3)
			c.ready()
		})
	}
}

func TestInit_ObserverThatStillNamesItsLeader_BlocksNoRestore(t *testing.T) {
	var restore func() (io.ReadCloser, error)
	inWaitingCluster(t, 4, func(i int, config *node.Config) {
		threeAndObservers(i, config)
		if config.Restore = restore; config.NeverVote {
			config.ElectionTimeout = time.Minute // so it notices late that its leader is gone
		}
	}, func(t *testing.T, c *cluster) {
		c.ready()
		c.inc(3, "hits")
		restore = opener(c.mustBackup(0))
		time.Sleep(15 * time.Second) // the observer's searches after its start have ended
		for i := range 3 {
			loseDisk(c, i)
		}
		for i := range 3 {
			c.start(i)
		}
		if result, err := c.tryInit(1, 0); err != nil || !result.Restored || c.read(1, "hits") != 1 {
			t.Errorf("the restore returned %+v, %v", result, err)
		}
	})
}

func TestInit_Restore_CommitsNothingWithoutTheOtherVoters(t *testing.T) {
	backup := backupOfOneHit(t)
	var duringRestore func()
	inWaitingCluster(t, 3, func(_ int, config *node.Config) {
		config.Restore = func() (io.ReadCloser, error) {
			duringRestore()
			return opener(backup)()
		}
	}, func(t *testing.T, c *cluster) {
		duringRestore = func() { c.isolate(0) }
		if result, err := c.tryInit(0, 0); quorate.CodeOf(err) != quorate.CodeUnavailable || !result.Founded || !result.Restored {
			t.Errorf("init returned %+v, %v", result, err)
		}
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"}); err == nil {
			t.Error("the founder has acknowledged a write by itself")
		}
		c.heal()
		c.init(2)
		c.voters(3, 0)
		c.inc(1, "hits")
		loseDisk(c, 0)
		time.Sleep(5 * time.Second)
		if hits := c.inc(2, "hits"); hits != 3 {
			t.Errorf("hits is %d", hits)
		}
	})
}

func TestInit_RestoreFails_FoundsNothing_AndCanBeRepeated(t *testing.T) {
	backup := backupOfOneHit(t)
	var open atomic.Value
	open.Store(func() (io.ReadCloser, error) { return nil, fs.ErrNotExist })
	inWaitingCluster(t, 3, func(_ int, config *node.Config) {
		config.Restore = func() (io.ReadCloser, error) { return open.Load().(func() (io.ReadCloser, error))() }
	}, func(t *testing.T, c *cluster) {
		c.wantInitError(2, quorate.CodeFailed, "n0 at n0:7302 has founded no cluster", fs.ErrNotExist.Error())
		c.wantWaiting(0, 1, 2)

		open.Store(opener(backup[:len(backup)/2]))
		c.wantInitError(1, quorate.CodeFailed, "restore a backup")
		stopped(t, c.nodes[0], "restore a backup")
		c.start(0)
		c.wantWaiting(0, 1, 2)

		open.Store(opener(backup))
		c.init(1)
		if hits := c.inc(2, "hits"); hits != 2 {
			t.Errorf("hits is %d", hits)
		}
	})
}

// One node loses its power or its disk at each moment of an init. Another init, or else what it advises, gives one cluster.
func TestInit_Interrupted_IsCompleted(t *testing.T) {
	backup := backupOfOneHit(t)
	for _, restores := range []bool{false, true} {
		for victim := range 2 {
			for step := range testkit.Size(4, 60) {
				after, losesDisk := time.Duration(step*step)*time.Millisecond*time.Duration(testkit.Size(20, 1)), step%2 == 1
				t.Run(fmt.Sprint(restores, victim, after, losesDisk), func(t *testing.T) {
					inBubble(t, func(t *testing.T) { interruptInit(t, backup, restores, victim, after, losesDisk) })
				})
			}
		}
	}
}

func interruptInit(t *testing.T, backup []byte, restores bool, victim int, after time.Duration, losesDisk bool) {
	c, disk := newCluster(t, 3), vfs.NewCrashableMem()
	defer c.close()
	c.disks[victim] = disk
	c.change = func(i int, config *node.Config) {
		if config.Name = host(i); restores {
			config.Restore = opener(backup)
		}
	}
	for i := range 3 {
		c.start(i)
		for other := range 3 {
			c.net.Delay(host(i), host(other), func() time.Duration { return 3 * time.Millisecond })
		}
	}
	time.Sleep(4 * time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), after+time.Microsecond)
	defer cancel()
	_, _ = c.nodes[2].Init(ctx, node.InitOptions{}) // it may have got anywhere
	<-ctx.Done()
	c.isolate(victim)
	if c.disks[victim] = disk.CrashClone(vfs.CrashCloneCfg{}); losesDisk {
		c.disks[victim] = vfs.NewMem()
	}
	c.stop(victim)
	for other := range 3 {
		c.net.Break(host(victim), host(other))
	}
	c.heal()
	c.start(victim)
	if _, err := c.tryInit(1, 0); err != nil && restores && losesDisk && victim == 0 { // the others may be members without data
		wantErrorWith(t, "init", err, "empty this one's data directory")
		loseDisk(c, 1)
		loseDisk(c, 2)
		c.start(1)
		c.start(2)
		c.init(1)
	} else if err != nil {
		t.Fatal(err)
	}
	c.voters(3, 0)
	want := int64(3)
	if restores {
		want++
	}
	c.inc(0, "hits")
	c.inc(1, "hits")
	if hits := c.inc(2, "hits"); hits != want {
		t.Errorf("hits is %d, want %d", hits, want)
	}
}
