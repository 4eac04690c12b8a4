//go:build long

package chaos

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

var jobsFlag = flag.Duration("jobs-duration", 0, "how long TestLockCommand_JobsNeverOverlap applies faults")

const (
	// jobVariable makes this program a process of a job. It holds the path of the journal.
	jobVariable = "TORTURE_JOB_JOURNAL"
	// binaryVariable holds the program under test, for nested locks.
	binaryVariable = "TORTURE_JOB_BINARY"

	jobContenders = 10
	// jobWorkMax is much longer than the TTL, so a worker that survives its lock meets the next job.
	jobWorkMax = 6 * jobTTL
)

// workerKind is how a command starts a worker.
type workerKind int

const (
	workerPlain    workerKind = iota
	workerGrouped             // in a new process group, as under timeout
	workerDetached            // in a new session, or without a console
	workerNested              // under a lock of its own
	workerKinds
)

// runJobProcess is the main function of the processes of a job. Its arguments are a seed, how many generations of
// workers to start, and for a worker the token of the job. Until it exits, it appends the token to the journal.
func runJobProcess(journal string, args []string) error {
	seed, _ := strconv.ParseUint(args[0], 10, 64)
	generations, _ := strconv.Atoi(args[1])
	token := append(args, os.Getenv("QUORATE_LOCK_TOKEN"))[2]
	random := rand.New(rand.NewPCG(seed, 0))
	if random.IntN(2) == 0 {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	}
	file, err := os.OpenFile(journal, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	program, err := os.Executable()
	if err != nil {
		return err
	}
	for range generations {
		words := []string{program, fmt.Sprint(random.Uint64()), fmt.Sprint(generations - 1), token}
		kind := workerKind(random.IntN(int(workerKinds)))
		if kind == workerNested {
			words = append([]string{os.Getenv(binaryVariable), "lock", "nested-" + words[1], "--wait=2s", "--"}, words...)
		}
		worker := exec.Command(words[0], words[1:]...)
		worker.SysProcAttr = workerAttributes(kind)
		if err := worker.Start(); err != nil {
			return err
		}
	}
	fmt.Println("started")
	line := fmt.Sprintf("%31s\n", token) // no line crosses a page, where concurrent appends under Wine could tear it
	for end := time.Now().Add(spread(random, 5*time.Millisecond, jobWorkMax)); ; time.Sleep(5 * time.Millisecond) {
		if _, err := file.WriteString(line); err != nil || time.Now().After(end) {
			return err
		}
	}
}

// jobContest is processes of quorate lock that contend for one lock.
type jobContest struct {
	t       *testing.T
	journal string
	program string
	env     []string

	// mu guards events, which counts the disturbances and the exit codes.
	mu     sync.Mutex
	events map[string]int
}

func (j *jobContest) count(event string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events[event]++
}

// command returns a lock whose job has a command and three workers.
func (j *jobContest) command(ctx context.Context, seed uint64, ttl time.Duration) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, "lock", "report", "--ttl", ttl.String(), "--", j.program, fmt.Sprint(seed), "2")
	cmd.Env = j.env
	procs.KillWithParent(cmd)
	return cmd
}

// contend runs one lock, and disturbs it once its job has started. The end of ctx kills it.
func (j *jobContest) contend(ctx context.Context, random *rand.Rand) {
	cmd := j.command(ctx, random.Uint64(), jobTTL)
	names := slices.Sorted(maps.Keys(disturbances))
	chosen := make([]string, random.IntN(3))
	for i := range chosen {
		chosen[i] = names[random.IntN(len(names))]
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		if ctx.Err() == nil {
			j.t.Error(err)
		}
		return
	}
	// Wine keeps the pipe open if lock is killed while it creates a process.
	defer context.AfterFunc(ctx, func() { _ = output.Close() })()
	if !bufio.NewScanner(output).Scan() {
		chosen = nil
		time.Sleep(200 * time.Millisecond) // the cluster is down
	}
	for _, name := range chosen { // before Wait, so that the id of the process cannot have been reused
		time.Sleep(spread(random, time.Millisecond, jobTTL/2))
		disturbances[name](cmd.Process, spread(random, jobTTL/10, 4*jobTTL))
		j.count(name)
	}
	hung := time.AfterFunc(testkit.Timeout, func() {
		j.t.Errorf("lock has not exited after %q", chosen)
		_ = cmd.Process.Kill()
	})
	defer hung.Stop()
	_ = cmd.Wait() // any exit code may be right
	j.count(fmt.Sprint("exit ", cmd.ProcessState.ExitCode()))
}

// check reads the journal, in which tokens must never fall, and returns the number of jobs.
func (j *jobContest) check() (jobs int) {
	written, err := os.ReadFile(j.journal)
	if err != nil {
		j.t.Fatal(err)
	}
	var newest uint64
	for line := range strings.Lines(string(written)) {
		token, err := strconv.ParseUint(strings.TrimSpace(line), 10, 64)
		switch {
		case err != nil:
			j.t.Fatalf("the journal has the line %q", line)
		case token < newest:
			j.t.Fatalf("a worker of the job with token %d ran after one of the job with token %d", token, newest)
		case token > newest:
			newest = token
			jobs++
		}
	}
	return jobs
}

// jobFaults draws kills of the leader and outages, some of which are longer than the TTL.
func jobFaults(random *rand.Rand, length time.Duration) (faults []fault) {
	for at := 2 * jobTTL; at < length; at += spread(random, 3*jobTTL, 10*jobTTL) {
		f := fault{kind: faultKill, at: at, leader: true, lasts: spread(random, 100*time.Millisecond, 3*jobTTL)}
		if random.IntN(2) == 0 {
			faults = append(faults, f)
			continue
		}
		if f.leader = false; procs.CanPause && random.IntN(2) == 0 {
			f.kind = faultPause
		}
		for f.node = range clusterSize {
			faults = append(faults, f)
		}
	}
	return faults
}

// TestLockCommand_JobsNeverOverlap signals, stops and kills processes of quorate lock whose jobs start workers, while
// leaders are killed and the cluster has outages. No worker may run after a later job has begun.
func TestLockCommand_JobsNeverOverlap(t *testing.T) {
	random := seeds.Random(t)
	c := newCluster(t, settings{resp: true})
	program, err := os.Executable()
	c.must(err)
	j := &jobContest{t: t, journal: filepath.Join(c.dir, "journal"), program: program, events: make(map[string]int)}
	c.must(os.WriteFile(j.journal, nil, 0o600))
	var addrs []string
	for _, p := range c.nodes {
		addrs = append(addrs, p.config.RESP)
	}
	j.env = []string{jobVariable + "=" + j.journal, binaryVariable + "=" + binary, "QUORATE_ADDR=" + strings.Join(addrs, ",")}

	ctx, cancel := context.WithCancel(t.Context())
	var contenders sync.WaitGroup
	defer contenders.Wait()
	defer cancel()
	for range jobContenders {
		random := rand.New(rand.NewPCG(random.Uint64(), 0))
		contenders.Go(func() {
			for ctx.Err() == nil {
				j.contend(ctx, random)
			}
		})
	}
	length, figures := *jobsFlag, newFigures()
	if length == 0 {
		length = time.Duration(count(10, 120)) * time.Second
	}
	newPlayer(c, figures).play(jobFaults(random, length), length)
	cancel()
	contenders.Wait()

	before := j.check()
	testkit.WaitFor(t, "a job succeeds after the faults", func() error {
		return j.command(testkit.Context(t), random.Uint64(), testkit.Timeout).Run()
	})
	jobs := j.check()
	if jobs == before {
		t.Error("the last job has written nothing")
	}
	t.Logf("%d jobs; lock: %v; nodes: %v", jobs, j.events, figures.faults)
}
