package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// watched is a cluster with room on its disks, which node 0 leads and node 1 reports on.
type watched struct {
	*cluster
	kind string
	// backups is the status of the backups on node 2. The clocks and the certificate of node 2 are off by durations.
	backups                          atomic.Pointer[node.BackupStatus]
	allClocks, clock, certificateAge atomic.Int64
}

func (w *watched) startWith(change func(int, *node.Config), parts ...quorate.Part) {
	w.service = quorate.Define("kv", append(parts, kv.Service)...)
	w.change = func(i int, config *node.Config) {
		config.Name, config.VerifyInterval = host(i), -1
		now := func() time.Time { return time.Now().Add(time.Duration(w.allClocks.Load())) }
		platform.Of(config).Now = now
		if i == 2 {
			platform.Of(config).Now = func() time.Time { return now().Add(time.Duration(w.clock.Load())) }
			config.Certificates = map[string]func() time.Time{"api": func() time.Time { return now().Add(8*24*time.Hour - time.Duration(w.certificateAge.Load())) }}
			config.Backups = func() node.BackupStatus {
				if b := w.backups.Load(); b != nil {
					return *b
				}
				return node.BackupStatus{Member: "n2", Last: now().Add(-47 * time.Hour), EveryMS: 24 * 3600e3}
			}
		}
		if change != nil {
			change(i, config)
		}
	}
	for i := range w.nodes {
		w.leaveFree(i, 90e9)
		w.start(i)
	}
	w.ready()
	w.makeLeader(0)
	w.clears()
}

func (w *watched) leaveFree(i int, bytes uint64) {
	w.disks[i].(*vfs.MemFS).TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 100e9, AvailBytes: bytes})
}

func (w *watched) limitWrites(bytesMax int) {
	for from := range w.nodes {
		for to := range w.nodes {
			w.net.LimitWrites(host(from), host(to), bytesMax)
		}
	}
}

func (w *watched) list() []node.Concern { return w.nodes[1].Status(w.t.Context()).Attention }

// exported returns the series of the list that are not 0.
func (w *watched) exported() string {
	recorder := httptest.NewRecorder()
	metrics.Handler(metrics.Config{Node: w.nodes[1]}).ServeHTTP(recorder, httptest.NewRequest("GET", "/metrics", nil))
	return strings.Join(regexp.MustCompile(`quorate_attention\{.*\} [1-9]`).FindAllString(recorder.Body.String(), -1), "\n")
}

// shows waits until the status and the metrics have the item.
func (w *watched) shows(member, text string) {
	w.t.Helper()
	w.await(w.kind+" with "+text, func() bool {
		return slices.ContainsFunc(w.list(), func(c node.Concern) bool {
			return c.Kind == w.kind && c.Member == member && c.Cause != "" && c.Next != "" && w.isInManual(c) && strings.Contains(c.Cause+c.Detail+c.Next, text) &&
				strings.Contains(w.exported(), fmt.Sprintf(`{kind=%q,member=%q,self="%t",severity=%q}`, c.Kind, member, member == "n1", c.Severity))
		})
	})
}

// isInManual reports whether the table of the manual has the same section for a kind as its item.
func (w *watched) isInManual(c node.Concern) bool {
	path, anchor, _ := strings.Cut(c.Manual, "#")
	page, err := os.ReadFile("../" + path)
	if err != nil {
		w.t.Fatal(err)
	}
	return regexp.MustCompile(`\(#` + anchor + `\).*\b` + c.Kind + `\b`).Match(page)
}

func (w *watched) clears() {
	w.t.Helper()
	w.await("the list is empty", func() bool { return len(w.list()) == 0 && w.exported() == "" })
}

func (w *watched) update(change func(*quorate.Tx)) {
	w.t.Helper()
	if err := w.nodes[0].Update(w.t.Context(), func(tx *quorate.Tx) error { change(tx); return nil }); err != nil {
		w.t.Fatal(err)
	}
}

// aDayAfterTheRepair waits for the repair of node 2, which is then an item for a day.
func (w *watched) aDayAfterTheRepair() {
	w.repaired(2, 1)
	w.allClocks.Store(int64(23 * time.Hour))
	w.kind = "repaired"
	w.shows("n2", "its memory")
	w.allClocks.Store(int64(24 * time.Hour))
}

type nap struct{}

func (nap) Read(*quorate.View) (bool, error) {
	time.Sleep(10 * time.Second)
	return true, nil
}

var (
	oldTags = quorate.NewTable[string, string]("tags")
	newTags = quorate.TryMigrate(oldTags, func(_, tag string) (int64, error) {
		if tag == "" {
			return 0, errors.New("it is empty")
		}
		return int64(len(tag)), nil
	})
)

func withFreeBytes(bytes uint64, text string) func(*watched) {
	return func(w *watched) {
		w.startWith(nil)
		w.leaveFree(2, bytes)
		w.shows("n2", text)
		w.leaveFree(2, 2e9)
	}
}

func withBackups(member, text string, change func(*node.BackupStatus)) func(*watched) {
	return func(w *watched) {
		w.startWith(nil)
		b := node.BackupStatus{Member: "n2", Last: time.Now(), EveryMS: 60e3}
		change(&b)
		w.backups.Store(&b)
		w.shows(member, text)
		w.backups.Store(nil)
	}
}

func whileCutOff(i int, member, text string) func(*watched) {
	return func(w *watched) {
		w.startWith(nil)
		w.isolate(i)
		w.shows(member, text)
		if i == 1 && strings.Contains(w.exported(), "backup") {
			w.t.Errorf("a node that is cut off judges the backups: %s", w.exported())
		}
		w.heal()
	}
}

// withWrongContents damages node 2, and returns when it has stopped for that. It may repair itself after its next start.
func (w *watched) withWrongContents() {
	noRepair := true
	w.startWith(func(_ int, config *node.Config) { config.VerifyInterval, config.NoRepair = verifyInterval, noRepair })
	w.putValue("doc", []byte(document))
	w.converged()
	w.flip(2, "101")
	w.await("the node stops", func() bool { return w.nodes[2].Err() != nil })
	_ = w.nodes[2].Close(w.t.Context()) // it returns that error
	noRepair = false
}

// conditions has a function for each kind of item. It causes the condition, finds the item, and removes the cause.
var conditions = map[string]func(*watched){
	"no_majority":      whileCutOff(1, "", "1 of 3 voters"),
	"no_leader":        whileCutOff(0, "", "no leader"),
	"member_unreached": whileCutOff(2, "n2", "`quorate members remove "),
	"member_not_ready": whileCutOff(1, "n1", "n1 cannot serve"),
	"none_serves": func(w *watched) {
		w.startWith(nil)
		w.limitWrites(8 << 10) // heartbeats and statuses pass, but the large entry does not
		ctx, cancel := context.WithCancel(w.t.Context())
		defer cancel()
		// A leader may hand over before its followers learn that it is stuck. Then its successor gets such an entry.
		for _, n := range w.nodes {
			go func() {
				for backoff.Sleep(ctx, 100*time.Millisecond) {
					if s := n.Status(ctx); s.Leader == s.ID {
						attempt, cancel := context.WithTimeout(ctx, time.Second)
						_, _ = quorate.Do(attempt, n, kv.Put{Key: "large", Value: values.Bytes(make([]byte, 64<<10))})
						cancel()
					}
				}
			}()
		}
		w.shows("", "no member can serve")
		w.limitWrites(0)
	},
	"member_behind": func(w *watched) {
		w.startWith(nil)
		w.leaveFree(2, 1e6)
		time.Sleep(3 * time.Second)
		for range 10_100 {
			w.inc(0, "hits")
		}
		w.shows("n2", "entries behind")
		w.leaveFree(2, 90e9)
	},
	"disk_low":  withFreeBytes(900e6, "until 1.0 GB are free"),
	"disk_full": withFreeBytes(100e6, "nearly full"),
	"damage": func(w *watched) {
		w.withWrongContents()
		w.spread(100 * time.Millisecond) // a repair takes several round trips, and a status takes one
		w.start(2)
		w.shows("n2", "(contents)")
		w.aDayAfterTheRepair()
	},
	"members_differ": func(w *watched) {
		w.withWrongContents()
		w.shows("", "table kv differs from the majority on n2")
		w.start(2)
		w.aDayAfterTheRepair()
	},
	"repaired": func(w *watched) {
		w.startWith(nil)
		memdisk.Overwrite(w.t, w.disks[2], "data", "node.json")
		if _, err := w.nodes[2].Verify(w.t.Context()); err != nil {
			w.t.Fatal(err)
		}
		w.aDayAfterTheRepair()
	},
	"backup_refused":    withBackups("", "it is taken", func(b *node.BackupStatus) { b.Refused, b.Error = true, "it is taken" }),
	"backup_failing":    withBackups("n2", "access denied", func(b *node.BackupStatus) { b.Error = "access denied" }),
	"backup_late":       withBackups("", "the newest is from", func(b *node.BackupStatus) { b.Last = b.Last.Add(-6 * time.Minute) }),
	"backup_lost":       withBackups("", "have vanished", func(b *node.BackupStatus) { b.Lost = b.Last }),
	"backup_log_late":   withBackups("", "lacks the writes", func(b *node.BackupStatus) { b.Archived = b.Last.Add(-10 * time.Minute) }),
	"backup_unattended": whileCutOff(2, "", "n2 has a schedule and does not answer"),
	"certificate_expiring": func(w *watched) {
		w.startWith(nil)
		w.certificateAge.Store(int64(2 * 24 * time.Hour))
		w.shows("n2", "the API certificate of n2 expires at 2000-01-07")
		w.certificateAge.Store(int64(9 * 24 * time.Hour))
		w.shows("n2", "has expired")
		w.certificateAge.Store(0)
	},
	"clocks_apart": func(w *watched) {
		w.startWith(nil)
		w.clock.Store(int64(1000 * time.Hour))
		w.shows("n2", "by 1000h")
		if own := w.nodes[2].Status(w.t.Context()).Attention; !slices.Equal(own, w.list()) {
			w.t.Errorf("the node with the wrong clock has the list %v", own)
		}
		w.clock.Store(0)
	},
	"clock_ahead": func(w *watched) {
		w.startWith(nil, oldTags)
		w.misleadClocks(time.Minute)
		w.shows("", "ahead of the wall clocks")
		time.Sleep(2 * time.Minute)
	},
	"runaway_calls": func(w *watched) {
		w.startWith(nil, quorate.Read[nap]("NAP", ""))
		if _, err := quorate.Ask(w.t.Context(), w.nodes[2], nap{}); quorate.CodeOf(err) != quorate.CodeTooSlow {
			w.t.Fatal(err)
		}
		w.shows("n2", "1 still running")
	},
	"job_failing": func(w *watched) {
		parts := []quorate.Part{oldTags}
		for i := range 12 { // their whole errors would not fit a status
			parts = append(parts, quorate.Trigger(fmt.Sprint("reaper", i), func(tx *quorate.Tx) error {
				if _, broken := oldTags.Get(tx, "broken"); broken {
					return errors.New("cannot reap " + strings.Repeat("<", 2000))
				}
				return nil
			}))
		}
		w.startWith(nil, parts...)
		w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "broken", "") })
		time.Sleep(2 * time.Second)
		w.shows("", "cannot reap")
		w.update(func(tx *quorate.Tx) { oldTags.Delete(tx, "broken") })
	},
	"migration_waiting": func(w *watched) {
		w.startWith(nil, oldTags)
		w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "ann", "red") })
		w.converged()
		next := quorate.Define("kv", kv.Service, newTags)
		w.upgrade(2, next)               // the node that is asked does not know the migration
		w.nodes[2].Status(w.t.Context()) // as its server would
		w.shows("", "table tags")
		w.upgrade(1, next)
		w.upgrade(0, next)
	},
	"migration_blocked": func(w *watched) {
		w.startWith(nil, oldTags)
		w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "ann", "") })
		for i := range w.nodes {
			w.upgrade(i, quorate.Define("kv", kv.Service, newTags))
		}
		w.shows("", `"ann"`)
		w.update(func(tx *quorate.Tx) { newTags.Delete(tx, "ann") })
	},
	"duplicate_keys": func(w *watched) {
		plain, unique := quorate.NewTable[string, string]("tags"), quorate.NewTable[string, string]("tags")
		byTag := func(_, tag string) (string, bool) { return tag, true }
		w.startWith(nil, quorate.NewIndex(plain, "tag", byTag))
		w.update(func(tx *quorate.Tx) { plain.Put(tx, "ann", "red"); plain.Put(tx, "bob", "red") })
		next := quorate.Define("kv", kv.Service, quorate.NewUniqueIndex(unique, "tag", byTag))
		for i := range w.nodes {
			w.upgrade(i, next)
		}
		w.shows("", `"ann" and "bob"`)
		w.update(func(tx *quorate.Tx) { unique.Delete(tx, "ann") })
	},
	"table_omitted": func(w *watched) {
		w.startWith(nil, oldTags)
		w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "ann", "red") })
		for i := range w.nodes {
			w.upgrade(i, kv.Service)
		}
		w.shows("", "table tags")
		for i := range w.nodes {
			w.upgrade(i, quorate.Define("kv", kv.Service, quorate.Drop("tags")))
		}
	},
	"invalid_rows": func(w *watched) {
		w.startWith(nil)
		w.update(func(tx *quorate.Tx) {
			_ = rowtool.ImportRow(bridge.Handle(&tx.View), []byte(`{"table":"kv.3","key":"","row":{"value":1}}`)) // or it is not shown
		})
		w.makeLeader(2)
		w.shows("", "table kv.3")
		if _, err := quorate.Do(w.t.Context(), w.nodes[1], kv.Flush{}, kv.InDatabase(3)); err != nil {
			w.t.Fatal(err)
		}
	},
	"replies_near_limit": func(w *watched) {
		w.startWith(nil)
		w.disks[2].(*vfs.MemFS).TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 64e6, AvailBytes: 60e6}) // 4 MB for replies
		for i := range 7 {
			value := make([]byte, 500_000)
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(value) // it never fails
			if _, err := quorate.Do(w.t.Context(), w.nodes[0], kv.GetPut{Key: "one", Value: values.Bytes(value)}, quorate.Once(quorate.CallID(fmt.Sprint(i)))); err != nil {
				w.t.Fatal(err)
			}
		}
		w.shows("n2", "cached replies use 7")
		w.leaveFree(2, 90e9)
	},
	"size_limits_differ": func(w *watched) {
		limits := []int{2 << 20, 2 << 20, 2 << 20}
		w.startWith(func(i int, config *node.Config) { config.ArgsBytesMax = limits[i] })
		limits[2] = 0
		w.startAgain(2)
		w.shows("n2", "--size-limit 2097152")
		limits[2] = 2 << 20
		w.startAgain(2)
	},
	"vote_kept": func(w *watched) {
		neverVote := false
		w.startWith(func(_ int, config *node.Config) { config.NeverVote = neverVote })
		neverVote = true
		w.startAgain(2)
		w.shows("n2", "fewer than three voters would remain")
		neverVote = false
		w.startAgain(2)
	},
	"observer_impaired": func(w *watched) {
		w.cluster = newCluster(w.t, 4)
		w.startWith(func(i int, config *node.Config) { config.NeverVote = i == 3 })
		w.leaveFree(3, 900e6)
		w.shows("n3", "low on space")
		w.stop(3)
	},
	"upgrade_due": func(w *watched) {
		supported := level.WrittenMin
		w.startWith(func(_ int, config *node.Config) { supportLevel(config, supported) })
		supported = level.Max
		w.startAgain(1)
		w.shows("", "needs a newer release on n0, n2")
		w.startAgain(0)
		w.startAgain(2)
		w.shows("", "Run `quorate upgrade finish`")
		if err := w.nodes[0].FinishUpgrade(w.t.Context()); err != nil {
			w.t.Fatal(err)
		}
	},
}

func TestAttention_EachKind_AppearsAndClears(t *testing.T) {
	for _, kind := range slices.Sorted(maps.Keys(node.ConcernKinds())) {
		t.Run(kind, func(t *testing.T) {
			if conditions[kind] == nil {
				t.Fatal("no test causes this condition")
			}
			if kind == "member_behind" {
				testkit.Long(t)
			}
			inBubble(t, func(t *testing.T) {
				w := &watched{cluster: newCluster(t, 3), kind: kind}
				defer func() { w.close() }() // a condition may replace the cluster
				conditions[kind](w)
				w.clears()
			})
		})
	}
}

func TestAttention_OddNodeStops_ItsDifferenceStays(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3)}
		defer w.close()
		w.withWrongContents()
		for range 10 { // the comparisons of the leader and of the odd node end in either order
			if got := fmt.Sprint(w.nodes[1].Status(t.Context()).Differences()); got != "[table kv differs from the majority on n2]" {
				t.Errorf("the differences are %s", got)
			}
			time.Sleep(verifyInterval / 20)
		}
		w.nodes[2] = nil // it is closed
	})
}

func TestAttention_DistantMembers_AreReached(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3)}
		defer w.close()
		w.startWith(nil)
		w.spread(200 * time.Millisecond)
		w.clears()
	})
}

func TestAttention_NoFirstBackup_IsLateAfterTwoIntervals(t *testing.T) {
	s := node.Status{Backups: &node.BackupStatus{Member: "n1", EveryMS: 3600e3}, Members: []node.Member{{Voter: true, Reached: true, Role: node.Leader}}}
	for uptime, want := range map[int64]int{7199e3: 0, 7201e3: 1} {
		s.UptimeMS = uptime
		if got := s.Concerns(); len(got) != want {
			t.Errorf("after %d ms the list is %v", uptime, got)
		}
	}
}

func TestAttention_BackupsOfADamagedMember_DoNotBlameTheLocation(t *testing.T) {
	for kind, blames := range map[string]bool{"suspected": false, "state-file": false, "log": true} {
		old := time.Now().Add(-24 * time.Hour)
		s := node.Status{
			Backups: &node.BackupStatus{Member: "n1", Error: "refused", Last: old, Archived: old},
			Members: []node.Member{{Name: "n1", Voter: true, Reached: true, Role: node.Leader, Integrity: node.Integrity{Damage: &node.Damage{Kind: kind}}}},
		}
		items := slices.DeleteFunc(s.Concerns(), func(c node.Concern) bool { return !strings.HasPrefix(string(c.Kind), "backup_") })
		if len(items) != 3 || slices.ContainsFunc(items, func(c node.Concern) bool { return strings.Contains(c.Next, "location") != blames }) {
			t.Errorf("with damage of the kind %s, the items are %+v", kind, items)
		}
	}
}

func TestStatus_Redacted(t *testing.T) {
	damage := node.Damage{Cause: "secret"}
	integrity := node.Integrity{Damage: &damage, Repairs: []node.Repair{{Damage: damage, At: time.Now()}}}
	s := node.Status{
		Jobs: []node.JobStatus{{Error: "secret"}}, Migrations: []node.MigrationStatus{{Error: "secret"}},
		Backups:   &node.BackupStatus{Location: "secret", Member: "n1", Error: "secret"},
		Findings:  []node.Finding{{Kind: "duplicate_keys", Rows: "secret"}},
		Integrity: integrity, NotReady: "secret", Members: []node.Member{{Integrity: integrity, NotReady: "secret"}},
	}
	s.Attention, s.Summary = s.Concerns(), monitor.Describe(s)
	before, _ := json.Marshal(s)
	redacted := monitor.Redacted(s)
	if text, _ := json.Marshal(redacted); strings.Contains(string(text), "secret") || len(redacted.Attention) != len(s.Attention) {
		t.Errorf("the redacted status is %s", text)
	}
	if after, _ := json.Marshal(s); string(after) != string(before) {
		t.Errorf("the original has changed to %s", after)
	}
}

func TestAttention_SmallDisk_IsLowWhenHalfFull(t *testing.T) {
	for free, want := range map[int64]int{111e6: 0, 109e6: 1} {
		usage := node.Usage{DiskBytes: 200e6, StateBytes: 10e6, FreeBytes: free}
		if got := (node.Status{Members: []node.Member{{Voter: true, Reached: true, Role: node.Leader, Usage: usage}}}).Concerns(); len(got) != want {
			t.Errorf("with %d free bytes the list is %v", free, got)
		}
	}
}

func TestAttention_MemberThatMissedAMigration_ReportsNoWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 4)}
		defer w.close()
		const observer = 3 // no migration begins without a voter
		w.startWith(func(_ int, config *node.Config) { observeOnFourthNode(config) }, oldTags)
		w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "ann", "red") })
		w.converged()
		w.stop(observer)
		next := quorate.Define("kv", kv.Service, newTags)
		for i := range w.nodes {
			if i != observer {
				w.upgrade(i, next)
			}
		}
		w.await("the migration ends", func() bool { return len(w.nodes[w.leader()].Status(t.Context()).Migrations) == 0 })
		w.isolate(observer)
		w.start(observer)
		behind := w.nodes[observer].Status(t.Context())
		w.heal()
		w.ready()
		if lists := fmt.Sprint(behind.Attention, w.list()); len(behind.Migrations) == 0 || strings.Contains(lists, "migration_waiting") {
			t.Errorf("with the migrations %v, the lists are %s", behind.Migrations, lists)
		}
	})
}
