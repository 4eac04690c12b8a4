//go:build long

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

const (
	shopSource = "testdata/shop/main.go"
	// With migrateSlowly, the two tables of shopRows take longer than the test: 2 × 30,000 × 10 ms.
	shopRows, shopPage            = 30_000, 500
	migrateSlowly, migrateQuickly = "MIGRATE=10ms", "MIGRATE=0s"
)

// shop is what a test has stored in a cluster of testdata/shop.
type shop struct {
	// tool is the command line that reads it.
	tool string
	// holder and waiter are the sessions that hold the lock and wait for it, and token is the holder's.
	holder, waiter string
	token          uint64
	// replies is the output of each query, and migrated the progress of each migration.
	replies  map[string]string
	migrated map[string]uint64
}

// A cluster of each release with leases, waiters, streams, databases and unfinished migrations is upgraded, and so are its
// backup and its exported rows. The previous release is upgraded and rolled back node by node under load, and opens the
// copies and the data directories of this release too.
func TestUpgrade_WithUnfinishedWork(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("it builds several programs, and runs with -tags=long,soak")
	}
	current := procs.MustBuild(t, ".", shopSource)
	testkit.ForReleases(t, 2, func(t *testing.T, r testkit.Release) {
		old := r.Build(t, shopSource)
		c := newCluster(t, settings{program: old, resp: true, snapshot: 64, trailing: 32})
		s := fillShop(c, old)
		if r.Name != "v0.3.0" { // later releases rehearse all rows before the migrations begin
			c.restartAll(old, migrateSlowly, fmt.Sprint("QUICK_ROWS=", 2*shopRows))
			s.checkMigrating(c)
		}
		c.restartAll(old, migrateSlowly)
		s.checkMigrating(c)
		s.checkCopies(t, c, old, current)

		taken := c.callUntilAnswered(call{path: "/adjust", body: `{"by":-1}`, id: "take", wait: testkit.Timeout})
		load := c.startIncrements()
		if r == testkit.PreviousRelease(t) {
			s.rollOutAndBack(t, load, old, current)
		}
		c.restartAll(current, migrateSlowly)
		s.checkMigrating(c)
		load.stop()

		c.restartAll(current, migrateQuickly)
		c.mustAnswer("5", "/adjust", `{"by":5}`)
		if a := <-taken; string(a.Value) != "4" {
			t.Errorf("the waiting call gets %v", a)
		}
		c.mustAnswer("4", "/adjust", `{"by":0}`)
		c.mustAnswer(fmt.Sprint(load.calls.Load()), "/get", keyBody("hits"))
		s.checkFinished(c)
		c.waitConverged()
	})
}

func (s *shop) rollOutAndBack(t *testing.T, load *increments, old, current string) {
	c := load.on
	for i := range c.nodes {
		load.install(i, current)
		s.checkMigrating(c)
	}
	s.run(c, "lease.acquire broken "+s.run(c, "lease.open 1h"))
	c.mustRun(current, "lease.break", "broken")
	c.mustRun(current, "lease.acquire", "kept", s.holder, "--hold-min", "1h", "--host", "web1")
	s.checkCopies(t, c, current, old)
	load.install(0, old)
	s.checkMigrating(c)
	c.restartAll(old, migrateSlowly)
	s.checkMigrating(c)
}

// restartAll kills all nodes, and starts them with a program and an environment.
func (c *cluster) restartAll(program string, env ...string) {
	c.t.Helper()
	c.killAll()
	for i, p := range c.nodes {
		p.program, p.env = program, env
		c.start(i)
	}
	for i := range c.nodes {
		c.waitReady(i)
	}
}

// callUntilAnswered repeats a call with an id in the background, through one node after the other.
func (c *cluster) callUntilAnswered(call call) <-chan answer {
	result := make(chan answer, 1)
	go func() {
		defer close(result)
		for i := 0; c.t.Context().Err() == nil; i++ {
			if a, out := c.post(c.t.Context(), c.http, i%len(c.nodes), call); out.answered() {
				result <- a
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	c.t.Cleanup(func() { <-result })
	return result
}

// mustAnswer makes a call once, and compares its result.
func (c *cluster) mustAnswer(want, path, body string) {
	c.t.Helper()
	if a, _ := c.postUntilAnswered(c.http, 0, call{path: path, body: body, id: fmt.Sprint(time.Now().UnixNano())}); string(a.Value) != want {
		c.t.Fatalf("%s %s: %v, want %s", path, body, a, want)
	}
}

func (s *shop) run(c *cluster, line string) string {
	c.t.Helper()
	return strings.TrimSpace(c.mustRun(s.tool, strings.Fields(line)...))
}

func fillShop(c *cluster, tool string) *shop {
	s := &shop{tool: tool, replies: make(map[string]string), migrated: make(map[string]uint64)}
	for first := 1; first <= shopRows; first += shopPage {
		c.mustAnswer(fmt.Sprint(shopPage), "/fill", fmt.Sprintf(`{"first":%d,"count":%d}`, first, shopPage))
	}
	c.mustRun(tool, "eval", `for i = 1, 150 do redis.call('XADD', 'events', i .. '-1', 'number', i) end return 1`)
	s.run(c, "redis --db 7 RPUSH list"+strings.Repeat(" element", 300))
	s.holder, s.waiter = s.run(c, "lease.open 1h"), s.run(c, "lease.open 1h")
	token, err := strconv.ParseUint(s.run(c, "lease.acquire door "+s.holder), 10, 64)
	c.must(err)
	s.token = token
	s.run(c, "lease.acquire door "+s.waiter)
	s.run(c, "lease.put entry value "+s.holder)
	for _, query := range []string{"redis-ro XRANGE events - +", "redis-ro --db 7 LRANGE list 0 299", "lease.holders door", "lease.list", "lease.renew " + s.waiter} {
		s.replies[query] = s.run(c, query)
	}
	return s
}

func (s *shop) checkReplies(c *cluster) {
	c.t.Helper()
	for query, want := range s.replies {
		if got := s.run(c, query); got != want {
			c.t.Fatalf("stored data has changed: %s: %.300s, want %.300s", query, got, want)
		}
	}
}

// checkMigrating checks the data, and that every node sees the progress that the leader stores, whatever their releases.
func (s *shop) checkMigrating(c *cluster) {
	c.t.Helper()
	s.checkReplies(c)
	for i := range c.nodes {
		testkit.WaitFor(c.t, fmt.Sprintf("node %d sees both migrations advance", i), func() error {
			now, err := c.status(i, "")
			if err != nil || len(now.Migrations) != 2 {
				return fmt.Errorf("the migrations are %v (%v)", now.Migrations, err)
			}
			for _, m := range now.Migrations {
				if m.Done <= s.migrated[m.Table] {
					return fmt.Errorf("it has %v, after %d rows", m, s.migrated[m.Table])
				}
			}
			for _, m := range now.Migrations {
				s.migrated[m.Table] = m.Done
			}
			return nil
		})
	}
	for _, id := range []uint64{1, s.migrated["prices"], shopRows} {
		c.mustAnswer("1", "/check", fmt.Sprintf(`{"first":%d,"count":1}`, id))
	}
}

// checkFinished waits for the migrations, checks every row, and passes the lock on.
func (s *shop) checkFinished(c *cluster) {
	c.t.Helper()
	s.checkReplies(c)
	testkit.WaitFor(c.t, "the migrations finish", func() error {
		now, err := c.status(0, "")
		if len(now.Migrations) > 0 {
			return fmt.Errorf("they are %v", now.Migrations)
		}
		return err
	})
	for first := 1; first <= shopRows; first += shopPage {
		c.mustAnswer(fmt.Sprint(shopPage), "/check", fmt.Sprintf(`{"first":%d,"count":%d}`, first, shopPage))
	}
	s.run(c, "lease.close "+s.holder)
	if token, err := strconv.ParseUint(s.run(c, "lease.await door --wait 1m "+s.waiter), 10, 64); token <= s.token {
		c.t.Errorf("the waiter gets the token %d (%v) after %d", token, err, s.token)
	}
}

// checkCopies restores, with one program, the backup and the rows that another program writes.
func (s *shop) checkCopies(t *testing.T, c *cluster, writer, reader string) {
	t.Helper()
	backup, rows := filepath.Join(t.TempDir(), "state.qbk"), filepath.Join(t.TempDir(), "rows.jsonl")
	c.mustRun(writer, "backup", backup)
	export := exec.Command(writer, "backup", "rows", backup)
	export.Env, export.Stderr = []string{migrateQuickly}, t.Output()
	lines, err := export.Output()
	c.must(err)
	c.must(os.WriteFile(rows, lines, 0o600))
	for _, file := range []string{backup, rows} {
		again := restoredAlone(t, reader, file, migrateQuickly)
		s.checkFinished(again)
		again.kill(0)
	}
}
