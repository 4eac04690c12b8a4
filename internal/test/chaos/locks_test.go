//go:build long

package chaos

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

var lockersFlag = flag.String("lockers", "", "programs that take locks with a library, separated by commas; see TestLocks_OneHolder")

const (
	// lockTTL is short, so that many locks expire while their holder is at work.
	lockTTL = 500 * time.Millisecond
	// lockClients contend for each lock.
	lockClients = 3
)

// A locker takes and releases a lock for one client: it carries out "lock", "extend" and "unlock", and
// reports whether that succeeded. It does not wait for the lock.
type locker func(command string) bool

// lock is a lock for which clients contend.
type lock struct {
	name string
	// mu guards held, which has the times in which a client could rely on the lock.
	mu   sync.Mutex
	held []holding
}

// holding is a time in which a client holds a lock: from the answer that says so until it releases the
// lock, or until the TTL has passed since it sent the command.
type holding struct {
	client      int
	from, until time.Time
}

// contend takes and releases the lock until stopped. Some holders outlast the TTL.
func (l *lock) contend(client int, do locker, random *rand.Rand, stopped *atomic.Bool) {
	for !stopped.Load() {
		sent := time.Now()
		if !do("lock") {
			time.Sleep(spread(random, time.Millisecond, 20*time.Millisecond))
			continue
		}
		h := holding{client: client, from: time.Now(), until: sent.Add(lockTTL)}
		time.Sleep(spread(random, time.Millisecond, 2*lockTTL))
		if random.IntN(4) == 0 {
			if sent = time.Now(); do("extend") {
				h.until = sent.Add(lockTTL)
				time.Sleep(spread(random, time.Millisecond, 2*lockTTL))
			}
		}
		if now := time.Now(); now.Before(h.until) {
			h.until = now
		}
		if h.from.Before(h.until) { // else the answer came after the lock had expired
			l.mu.Lock()
			l.held = append(l.held, h)
			l.mu.Unlock()
		}
		do("unlock")
	}
}

// count returns how often the lock was taken.
func (l *lock) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held)
}

// twoHolders returns the first two clients that held the lock at the same time, or "".
func (l *lock) twoHolders() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := slices.SortedFunc(slices.Values(l.held), func(a, b holding) int { return a.from.Compare(b.from) })
	for i, last := 1, 0; i < len(held); i++ {
		if a, b := held[last], held[i]; b.from.Before(a.until) {
			return fmt.Sprintf("client %d got lock %s while client %d held it for %v more", b.client, l.name, a.client, a.until.Sub(b.from))
		}
		if held[i].until.After(held[last].until) {
			last = i
		}
	}
	return ""
}

// newLocker returns a locker that uses the HTTP API, one node after the other. A careless one releases
// the lock without looking whether it is still its own.
func (c *cluster) newLocker(key string, client int, careless bool) locker {
	connection, attempt, token := newClient(clientTimeout), 0, ""
	c.t.Cleanup(connection.CloseIdleConnections)
	return func(command string) bool {
		if command == "lock" {
			attempt++
			token = fmt.Sprintf("client %d, attempt %d", client, attempt)
		}
		put := fmt.Sprintf(`{"key":%q,"value":%q,"ttl":%d`, key, token, lockTTL.Milliseconds())
		own := fmt.Sprintf(`{"if":[{"get":{"key":%q},"equals":%q}],"then":`, key, token)
		calls := map[string]call{
			"lock":   {path: "/put", body: put + `,"nx":true}`},
			"extend": {path: "/txn", body: own + `[{"put":` + put + `}}]}`},
			"unlock": {path: "/txn", body: own + `[{"delete":` + keyBody(key) + `}]}`},
		}
		if careless {
			calls["unlock"] = call{path: "/delete", body: keyBody(key)}
		}
		call := calls[command]
		call.timeout = callTimeout
		a, out := c.post(c.t.Context(), connection, (client+attempt)%clusterSize, call)
		return out == acknowledged && !strings.Contains(string(a.Value), `"held":false`)
	}
}

// startLocker runs a program as a locker. Its arguments are the name of the lock, the TTL in
// milliseconds and the Redis addresses of the nodes. It reads commands from its standard input, a line
// each, and answers each with "yes" or "no".
func (c *cluster) startLocker(program, name string) locker {
	args := append(strings.Fields(program), name, strconv.FormatInt(lockTTL.Milliseconds(), 10))
	for _, p := range c.nodes {
		args = append(args, p.config.RESP)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	procs.KillWithParent(cmd)
	input, err := cmd.StdinPipe()
	c.must(err)
	output, err := cmd.StdoutPipe()
	c.must(err)
	c.must(cmd.Start())
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	answers := bufio.NewScanner(output)
	return func(command string) bool {
		_, err := io.WriteString(input, command+"\n")
		return err == nil && answers.Scan() && answers.Text() == "yes"
	}
}

// contest is clients that contend for locks until they are stopped.
type contest struct {
	locks   []*lock
	stopped atomic.Bool
	running sync.WaitGroup
}

// add lets clients contend for one more lock.
func (c *contest) add(name string, random *rand.Rand, connect func(client int) locker) {
	l := &lock{name: name}
	c.locks = append(c.locks, l)
	for client := range lockClients {
		do, random := connect(client), rand.New(rand.NewPCG(random.Uint64(), 0))
		c.running.Go(func() { l.contend(client, do, random, &c.stopped) })
	}
}

func (c *contest) finish() {
	c.stopped.Store(true)
	c.running.Wait()
}

// TestLocks_OneHolder lets clients contend for locks while nodes are killed, paused and cut off. No lock
// may have two holders. -lockers adds programs that use a library; those of module e2e are run by its tests.
func TestLocks_OneHolder(t *testing.T) {
	seed := seeds.First(t)
	c := newCluster(t, settings{own: true, wired: true, resp: *lockersFlag != ""})
	random, figures := rand.New(rand.NewPCG(seed, 0)), newFigures()
	contest := new(contest)
	defer contest.finish()
	contest.add("http", random, func(client int) locker { return c.newLocker("http", client, false) })
	for program := range strings.SplitSeq(*lockersFlag, ",") {
		if program != "" {
			contest.add(program, random, func(int) locker { return c.startLocker(program, fmt.Sprint("lock", len(contest.locks))) })
		}
	}
	length := time.Duration(count(4, 120)) * time.Second
	newPlayer(c, figures).play(schedule(random, length), length)
	for _, l := range contest.locks {
		before := l.count()
		testkit.WaitFor(t, "lock "+l.name+" is taken after the faults", func() error {
			if l.count() == before {
				return errors.New("it is not")
			}
			return nil
		})
	}
	contest.finish()
	for _, l := range contest.locks {
		if found := l.twoHolders(); found != "" {
			t.Error(found)
		}
		t.Logf("%s: taken %d times", l.name, l.count())
	}
	t.Log(figures.faults)
}

// TestLocks_Careless_TwoHolders shows that the test above can fail: clients that release a lock which
// has expired, and may have another holder by then, are found.
func TestLocks_Careless_TwoHolders(t *testing.T) {
	c := newCluster(t, settings{})
	contest := new(contest)
	defer contest.finish()
	contest.add("careless", rand.New(rand.NewPCG(1, 1)), func(client int) locker { return c.newLocker("careless", client, true) })
	testkit.WaitFor(t, "two holders are found", func() error {
		if contest.locks[0].twoHolders() == "" {
			return errors.New("none are")
		}
		return nil
	})
}
