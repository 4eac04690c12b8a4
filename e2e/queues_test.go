//go:build long && soak

package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

const (
	queueJobs  = 1000 // as in the programs
	queueKills = 4
	queueWait  = 2 * time.Minute // since the last progress
)

// jobQueue is a library with a program in testdata/queues. That prints "acknowledged job-N" or "done job-N".
type jobQueue struct {
	name    string
	program []string
	probe   []string // fails if the library is missing
	// waiting is the list of the jobs that no worker has taken.
	waiting string
	// held are commands that show interrupted jobs, which the library takes up again only after minutes.
	held [][]any
	// pops is how many jobs a worker may be taking with BRPOP at once. A lost reply loses such a job, on Redis too.
	pops int
	// drops is whether the library discards a job that it has received if it then fails to record the job as in progress.
	drops bool
}

var jobQueues = []jobQueue{
	{
		name: "rq", program: []string{"python3", "-B", "rq_app.py"}, probe: []string{"python3", "-c", "import rq"}, waiting: "rq:queue:default",
		held: [][]any{{"LRANGE", "rq:queue:default:intermediate", 0, -1}, {"ZRANGE", "rq:wip:default", 0, -1}, {"ZRANGE", "rq:failed:default", 0, -1}},
	},
	{
		name: "celery", program: []string{"python3", "-B", "celery_app.py"}, probe: []string{"python3", "-c", "import celery"}, waiting: "celery",
		held: [][]any{{"HVALS", "unacked"}}, pops: 1, drops: true,
	},
	{name: "sidekiq", program: []string{"ruby", "sidekiq_app.rb"}, probe: []string{"sidekiq", "--version"}, waiting: "queue:default", pops: 2},
	{name: "bull", program: []string{"node", "bull_app.mjs", "bull"}, probe: []string{"node", "-e", "require('bull')"}, waiting: "bull:jobs:wait"},
	{name: "bullmq", program: []string{"node", "bull_app.mjs", "bullmq"}, probe: []string{"node", "-e", "require('bullmq')"}, waiting: "bull:jobs:wait"},
}

// Job queues lose no acknowledged job while the node that they use and the leader are killed in turn. A redis-server that
// syncs each write is the control. A library that pops with BRPOP may lose jobs, but only in ways that popProxy traces to
// its own protocol.
func TestQueues_Kill(t *testing.T) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/queues")))
	modules, err := filepath.Abs("node/node_modules")
	must(t, err)
	must(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	for _, q := range jobQueues {
		t.Run(q.name, func(t *testing.T) {
			t.Parallel()
			probe := exec.Command(q.probe[0], q.probe[1:]...)
			probe.Dir = dir
			if err := probe.Run(); err != nil {
				testkit.SkipMissing(t, "%s is not installed (%v): .ci/run queues installs it", q.name, err)
			}
			t.Run("quorate", func(t *testing.T) {
				c := startCluster(t)
				q.run(t, dir, c.resp[0], func(kill int) {
					victim := 0
					if kill%2 == 0 {
						victim = c.leader()
					}
					c.nodes[victim].MustKill()
					c.leader()
					c.nodes[victim].MustStart()
					c.waitReady(victim)
				})
			})
			t.Run("redis-server", func(t *testing.T) {
				addr := testkit.FreeAddr(t)
				_, port, _ := net.SplitHostPort(addr)
				server := procs.Start(t, *redisFlag, "--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir(), "--appendonly", "yes", "--appendfsync", "always")
				q.run(t, dir, addr, func(int) {
					server.MustKill()
					time.Sleep(time.Second) // about as long as a node is down
					server.MustStart()
				})
			})
		})
	}
}

// run has the jobs produced and done, with kills between them.
func (q jobQueue) run(t *testing.T, dir, addr string, killAndRestart func(kill int)) {
	start := func(mode, addr string) *procs.Child {
		p := procs.New(t, q.program[0], slices.Concat(q.program[1:], []string{mode, addr})...)
		p.Dir = dir
		p.MustStart()
		return p
	}
	proxy := &popProxy{addr: addr} // explains no loss
	if q.pops > 0 {
		proxy = startPopProxy(t, addr)
	}
	worker := start("work", proxy.addr)
	producer := start("produce", addr)
	restarts := 0
	var result jobCounts
	var causes losses
	progress := func() int { return len(printedJobs(producer, "acknowledged")) + len(printedJobs(worker, "done")) }
	await := func(what string, reached func() bool) {
		for done := false; !done; {
			before := progress()
			waitFor(t, queueWait, what, func() error {
				if worker.Alive() != nil { // as a supervisor would
					restarts++
					worker.MustStart()
				}
				if done = reached(); !done && progress() <= before {
					return fmt.Errorf("%d jobs are acknowledged, and %d done; lost: %+v",
						len(printedJobs(producer, "acknowledged")), len(printedJobs(worker, "done")), causes)
				}
				return nil
			})
		}
	}
	for kill := range queueKills {
		due := len(printedJobs(worker, "done")) + queueJobs/10
		await("the worker continues", func() bool { return len(printedJobs(worker, "done")) >= min(due, queueJobs*9/10) })
		t.Logf("kill at %d acknowledged, %d done", len(printedJobs(producer, "acknowledged")), len(printedJobs(worker, "done")))
		killAndRestart(kill)
	}
	await("all jobs are acknowledged", func() bool { return len(printedJobs(producer, "acknowledged")) == queueJobs })
	client := newGoRedis(t, addr)
	count := func() bool {
		var err error
		result, err = q.count(t, client, producer, worker)
		causes = proxy.explain(result.lost)
		excused := len(causes.unexplained) == 0 && (q.drops || len(causes.dropped) == 0)
		return err == nil && result.waiting == 0 && excused && len(result.lost) <= queueKills*q.pops
	}
	await("no job is lost", count)
	time.Sleep(2 * time.Second) // so that the figures include the last jobs
	await("no job is lost", count)
	t.Logf("%d acknowledged, %d lost %+v, %d held, %d done twice; the worker ended %d times",
		queueJobs, len(result.lost), causes, result.held, result.twice, restarts)
}

type jobCounts struct {
	waiting, held, twice int
	lost                 []int // in ascending order
}

func (q jobQueue) count(t *testing.T, client *goredis.Client, producer, worker *procs.Child) (counts jobCounts, err error) {
	waiting, err := client.LLen(t.Context(), q.waiting).Result()
	if err != nil {
		return counts, err
	}
	counts.waiting = int(waiting)
	var held []string
	for _, command := range q.held {
		reply, err := client.Do(t.Context(), command...).Result()
		if err != nil {
			return counts, err
		}
		held = append(held, jobName.FindAllString(fmt.Sprint(reply), -1)...)
	}
	done := printedJobs(worker, "done")
	for job := range printedJobs(producer, "acknowledged") {
		switch {
		case done[job] > 1:
			counts.twice++
		case done[job] == 1:
		case slices.Contains(held, job):
			counts.held++
		default:
			counts.lost = append(counts.lost, jobNumber(job))
		}
	}
	slices.Sort(counts.lost)
	return counts, nil
}

var (
	jobName  = regexp.MustCompile(`job-\d+`)
	jobEvent = regexp.MustCompile(`(?m)^(acknowledged|done) (job-\d+)\n`)
)

// printedJobs returns how often a program has printed an event for each job.
func printedJobs(p *procs.Child, event string) map[string]int {
	times := make(map[string]int)
	for _, match := range jobEvent.FindAllStringSubmatch(p.Output(), -1) {
		if match[1] == event {
			times[match[2]]++
		}
	}
	return times
}
