package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/quorate/quorate/internal/test/procs"
)

// cachedKey runs "get", "incr" or "ping" through a client with a cache. The client also reads its key all
// the time, so that writes meet reads in flight.
type cachedKey func(command string) (value int64, hit bool, err error)

func rueidisKey(t *testing.T, addr, key string) cachedKey {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, ForceSingleClient: true, PipelineMultiplex: -1, DisableRetry: true})
	must(t, err)
	get := func() rueidis.RedisResult {
		return client.DoCache(t.Context(), client.B().Get().Key(key).Cache(), time.Hour)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(time.Millisecond) {
			get()
		}
	})
	t.Cleanup(func() {
		reading.Wait()
		client.Close()
	})
	return func(command string) (int64, bool, error) {
		switch command {
		case "ping":
			return 0, false, client.Do(t.Context(), client.B().Ping().Build()).Error()
		case "incr":
			value, err := client.Do(t.Context(), client.B().Incr().Key(key).Build()).AsInt64()
			return value, false, err
		}
		result := get()
		value, err := result.AsInt64()
		if rueidis.IsRedisNil(err) {
			err = nil
		}
		return value, result.IsCacheHit(), err
	}
}

func nodeKey(t *testing.T, library, addr, key string) cachedKey {
	cmd := exec.CommandContext(t.Context(), "node", "testdata/caches/driver.js", library, addr, key)
	cmd.Env, cmd.Stderr = append(os.Environ(), "NODE_PATH="+nodeModules), os.Stderr
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	procs.KillWithParent(cmd)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	lines := bufio.NewScanner(output)
	return func(command string) (value int64, hit bool, err error) {
		if _, err = fmt.Fprintln(input, command); err != nil || !lines.Scan() {
			return 0, false, errors.New("the program has ended")
		}
		if _, err = fmt.Sscan(lines.Text(), &value, &hit); err != nil {
			err = errors.New(lines.Text())
		}
		return value, hit, err
	}
}

// cacheUser checks the cache of one client.
type cacheUser struct {
	name, key string
	do        cachedKey
	// others are clients of the other nodes.
	others []*goredis.Client
	// checks counts the reads after a write, and hits those that the cache has answered.
	checks, hits atomic.Int64
}

// round writes the key, lets the client learn of it, and fails if it then reads an older value. Other errors are
// expected while nodes die.
func (u *cacheUser) round(ctx context.Context, t *testing.T, n int) (err error) {
	other := u.others[n%len(u.others)]
	written, err := other.Incr(ctx, u.key).Result() // the client reads the key again, and the next write meets that read
	switch {
	case err != nil:
	case n%3 == 0:
		written, _, err = u.do("incr")
	default:
		if written, err = other.Incr(ctx, u.key).Result(); err == nil {
			_, _, err = u.do("ping")
		}
	}
	for range 2 {
		if err != nil {
			return err
		}
		var value int64
		var hit bool
		if value, hit, err = u.do("get"); err == nil && value < written {
			t.Errorf("%s, round %d: read %d after %d was acknowledged; from the cache: %v", u.name, n, value, written, hit)
		}
		if err == nil {
			u.checks.Add(1)
		}
		if hit {
			u.hits.Add(1)
		}
	}
	return err
}

// TestCaches checks that the caches of three libraries, on each node, never serve a value older than an acknowledged
// write that the client could have seen, while the leader is killed again and again.
func TestCaches(t *testing.T) {
	c, libraries := startCluster(t), []string{"rueidis"}
	if hasNodeModules(t) {
		libraries = append(libraries, "node-redis", "ioredis")
	}
	var users []*cacheUser
	for _, library := range libraries {
		for i, addr := range c.resp {
			u := &cacheUser{name: fmt.Sprintf("%s on node %d", library, i), key: fmt.Sprint(library, i)}
			if library == "rueidis" {
				u.do = rueidisKey(t, addr, u.key)
			} else {
				u.do = nodeKey(t, library, addr, u.key)
			}
			u.others = []*goredis.Client{newGoRedis(t, c.resp[(i+1)%clusterSize]), newGoRedis(t, c.resp[(i+2)%clusterSize])}
			users = append(users, u)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop()
	for _, u := range users {
		running.Go(func() {
			for n := 0; ctx.Err() == nil && !t.Failed(); n++ {
				if u.round(ctx, t, n) != nil {
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
	}
	awaitHits := func() {
		want := make(map[*cacheUser]int64)
		for _, u := range users {
			want[u] = u.hits.Load() + 100
		}
		for _, u := range users {
			waitFor(t, 2*time.Minute, u.name+" reads from its cache", func() error {
				if u.hits.Load() < want[u] && !t.Failed() {
					return fmt.Errorf("%d hits in %d reads", u.hits.Load(), u.checks.Load())
				}
				return nil
			})
		}
	}
	for range count(2, 20) {
		awaitHits()
		leader := c.leader()
		c.nodes[leader].MustKill()
		c.leader()
		c.nodes[leader].MustStart()
		c.waitReady(leader)
	}
	awaitHits()
	stop()
	for _, u := range users {
		// The invalidation also comes to a client that sends nothing.
		written, err := u.others[0].Incr(t.Context(), u.key).Result()
		must(t, err)
		waitFor(t, 30*time.Second, u.name+" reads the last write", func() error {
			if value, _, err := u.do("get"); value < written {
				return fmt.Errorf("it reads %d and not %d: %v", value, written, err)
			}
			return nil
		})
		t.Logf("%s: %d reads after a write, %d from the cache", u.name, u.checks.Load(), u.hits.Load())
	}
}
