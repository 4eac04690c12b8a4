package lease_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// appPassword looks generated, so that a login needs no slow hash.
var appPassword = strings.Repeat("5a", 32)

// serveRedis serves an executor, and returns the configuration of a client with one connection.
func serveRedis(t *testing.T, server *respapi.Server) client.Config {
	network := memnet.New()
	listener, err := network.Host("node").Listen("node:7301")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Serve(t, server, listener)
	return client.Config{Addrs: []string{"node:7301"}, Dial: network.Host("app").Dial, ConnsPerNode: 1}
}

func openClient(t *testing.T, config client.Config) *client.Client {
	db, err := client.Open(service, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// askRedis sends a pipeline on a new connection, and returns the reply to the last one.
func askRedis(t *testing.T, config client.Config, commands ...string) (reply resp.Value) {
	t.Helper()
	conn, err := config.Dial(t.Context(), config.Addrs[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = io.WriteString(conn, strings.Join(commands, "\r\n")+"\r\n")
	replies := resp.NewReplyReader(conn, resp.DefaultReplyLimits())
	for i := 0; i < len(commands) && err == nil; i++ {
		reply, err = replies.Read()
	}
	if err != nil {
		t.Error(err)
	}
	return reply
}

// A program with hundreds of sessions exceeds its rate and its quota through the connection that renews them.
func TestUpkeep_UnderTheLimitsOfAUser(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		node := c.Follower().Node()
		users := auth.New(node, auth.Config{})
		setUser := func(rules ...string) {
			if _, err := users.Command(t.Context(), append([]string{"SETUSER", "app"}, rules...)...); err != nil {
				t.Fatal(err)
			}
		}
		setUser("on", ">"+appPassword, "~table(lease.*)", "+@read", "+@write")
		config := serveRedis(t, respapi.New(respapi.Config{Executor: node, Users: users}))
		config.User, config.Password = "app", appPassword
		db := openClient(t, config)
		var holds []*lease.Hold
		for i := range 200 {
			holds = append(holds, mustHold(t, start(func() (*lease.Hold, error) { return keep(t, db).Lock(t.Context(), fmt.Sprint(i)) })))
		}
		waiter := keep(t, db)
		next := start(func() (*lease.Hold, error) { return waiter.Lock(t.Context(), "0") })
		setUser("rate=2/s", "bytes=1")

		ctx, stop := context.WithCancel(t.Context())
		var burst sync.WaitGroup
		defer burst.Wait()
		defer stop()
		for i := range 50 {
			burst.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
					var options []quorate.Option
					if i%2 == 0 { // the node looks up a refused id
						options = append(options, quorate.Once(quorate.CallID(fmt.Sprint(i, "-", time.Now().UnixNano()))))
					}
					_, _ = quorate.Do(ctx, db, lease.Put{Key: "k", Session: waiter.ID()}, options...)
				}
			})
		}
		api := httpapi.New(httpapi.Config{Executor: node, Users: users}).Handler()
		for range 12 {
			time.Sleep(time.Second)
			request := httptest.NewRequest(http.MethodPost, "/lease.renew", strings.NewReader(fmt.Sprintf(`{"session":%d}`, waiter.ID())))
			request.SetBasicAuth("app", appPassword)
			response := httptest.NewRecorder()
			if api.ServeHTTP(response, request); response.Code != http.StatusOK {
				t.Fatalf("a renewal over HTTP: %s", response.Body)
			}
			if reply := askRedis(t, config, "AUTH app "+appPassword, fmt.Sprint("LEASE.RENEW ", waiter.ID())); reply.IsError() {
				t.Fatalf("a renewal over the Redis protocol: %s", reply.Text())
			}
		}
		for i, hold := range holds {
			if err := context.Cause(hold.Context()); err != nil {
				t.Fatalf("lock %d is lost: %v", i, err)
			}
		}
		began := time.Now()
		for _, hold := range holds[:5] {
			mustRelease(t, hold)
		}
		mustHold(t, next)
		mustDo(t, db, lease.Release{Name: "never claimed", Session: waiter.ID(), Final: true})
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the releases took %v", took)
		}
	})
}

// stuck is an Executor whose ordinary calls take all the memory that they can get, and wait until their deadline.
type stuck struct{ quorate.Executor }

func (s stuck) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := s.Executor.Execute(ctx, calls)
	for i := range calls {
		if calls[i].Name == "LEASE.LIST" {
			for _, step := range []int{64 << 10, 1 << 10, 1} {
				for bridge.Raw(&calls[i]).Memory.Grow(step) {
				}
			}
			<-ctx.Done()
		}
		if !callreply.Hold(&calls[i], &replies[i]) {
			replies[i].Err = callreply.ErrNoMemory
		}
	}
	return replies
}

func TestUpkeep_WithoutMemoryInTheServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		on := stuck{inmem.New(service)}
		id := mustDo(t, on, lease.Open{TTL: time.Minute})
		var api http.Handler
		var server *respapi.Server
		testkit.WithMemoryLimit(8<<20, func() {
			api, server = httpapi.New(httpapi.Config{Executor: on}).Handler(), respapi.New(respapi.Config{Executor: on})
		})
		post := func(path, body string) int {
			response := httptest.NewRecorder()
			api.ServeHTTP(response, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body+strings.Repeat(" ", 20<<10))))
			return response.Code
		}
		config := serveRedis(t, server)
		var greedy sync.WaitGroup
		defer greedy.Wait()
		greedy.Go(func() { post("/lease.list", `{"prefix":""}`) })
		greedy.Go(func() {
			renew := fmt.Sprint("LEASE.RENEW ", id)
			if reply := askRedis(t, config, renew, "LEASE.LIST p", renew); reply.IsError() {
				t.Errorf("a renewal behind a large reply: %s", reply.Text())
			}
		})
		time.Sleep(time.Second)

		if status := post("/lease.open", "{}"); status != http.StatusServiceUnavailable {
			t.Errorf("an ordinary request has the status %d", status)
		}
		if status := post("/lease.renew", fmt.Sprintf(`{"session":%d}`, id)); status != http.StatusOK {
			t.Errorf("a large renewal has the status %d", status)
		}
		padded := fmt.Sprintf("%s%d", strings.Repeat("0", 20<<10), id)
		reply := askRedis(t, config, fmt.Sprintf("*2\r\n$11\r\nLEASE.RENEW\r\n$%d\r\n%s", len(padded), padded))
		if strings.Contains(reply.Text(), "memory") {
			t.Errorf("a large renewal over the Redis protocol: %s", reply.Text())
		}
	})
}

// The client has as many calls in flight as it allows, for a node that is slow to answer.
func TestUpkeep_InAFullClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		on := inmem.New(service)
		id := mustDo(t, on, lease.Open{TTL: time.Minute})
		slow := inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
			time.Sleep(100 * time.Millisecond)
			return on.Execute(ctx, calls)
		})
		db := openClient(t, serveRedis(t, respapi.New(respapi.Config{Service: service, Executor: slow})))
		call, err := service.Call(lease.Holders{Name: strings.Repeat("x", lease.NameBytesMax)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var burst sync.WaitGroup
		defer burst.Wait()
		defer stop()
		burst.Go(func() {
			calls := make([]quorate.Call, 70_000)
			for i := range calls {
				calls[i] = call
			}
			db.Execute(ctx, calls)
		})
		synctest.Wait()
		if _, err := quorate.Do(ctx, db, lease.Open{TTL: time.Minute}); quorate.CodeOf(err) != quorate.CodeOverloaded {
			t.Errorf("an ordinary call: %v", err)
		}
		mustDo(t, db, lease.Renew{Session: id})
		if _, err := quorate.Ask(ctx, db, lease.Await{Name: "lock", Session: id}, quorate.Wait(time.Second)); quorate.CodeOf(err) != quorate.CodeNotFound {
			t.Errorf("a waiter: %v", err)
		}
	})
}
