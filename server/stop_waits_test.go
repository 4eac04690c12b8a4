package server_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

var chores = quorate.NewTable[int64, string]("chores")

// takeChore takes the first chore, and is blocked while there is none.
type takeChore struct{}

func (takeChore) Apply(tx *quorate.Tx) (string, error) {
	for id, chore := range chores.Range(tx) {
		chores.Delete(tx, id)
		return chore, nil
	}
	return "", quorate.Blocked(quorate.Errorf("empty", "no chore"))
}

var choreService = quorate.Define("chores", chores, quorate.Write[takeChore]("TAKE", ""), quorate.Watch(chores, "CHORES", ""))

// promptStop bounds a stop in virtual time. One that sits out its limit takes 10 s.
const promptStop = time.Second

const choreAddr = "127.0.0.1:7300"

// choreRoutes has a long poll and a feed, at the paths of the built-in port.
func choreRoutes(db quorate.Executor) http.Handler {
	mux := http.NewServeMux()
	httpapi.Handle[takeChore](httpapi.NewRoutes(mux, db), "POST /take", nil)
	mux.HandleFunc("GET /v1/CHORES", func(w http.ResponseWriter, r *http.Request) { httpapi.ServeWatch(w, r, db, chores, nil) })
	return mux
}

// withClientPorts makes a server open its ports for clients in a network.
func withClientPorts(config server.Config, network *memnet.Network) server.Config {
	p := *platform.Of(&config.Node)
	p.ListenForClients = func(_, addr string) (net.Listener, error) { return network.Listen(addr) }
	config.Node = platform.With(config.Node, p)
	return config
}

// fetchChores sends a request, and returns a function that waits for the status and the body of the response.
func fetchChores(t *testing.T, network *memnet.Network, method, path string) (answer func() string) {
	conn, err := network.Host("client").Dial(t.Context(), choreAddr)
	must(t, err)
	_, err = io.WriteString(conn, method+" "+path+" HTTP/1.1\r\nHost: localhost\r\nQuorate-Wait: 1m\r\nContent-Length: 2\r\n\r\n{}")
	must(t, err)
	answered := make(chan string, 1)
	go func() {
		defer conn.Close()
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			answered <- err.Error()
			return
		}
		body, err := io.ReadAll(response.Body)
		if err != nil || !response.Close {
			answered <- "the response is cut off, or leaves the connection open"
			return
		}
		answered <- response.Status + string(body)
	}()
	return func() string { return <-answered }
}

func openBare(t *testing.T) *node.Node {
	n, err := node.Open(t.Context(), choreService, inMemory(1)[0].Node)
	must(t, err)
	return n
}

func TestStop_EndsLongPollsAndFeeds(t *testing.T) {
	onListener := func(serve func(context.Context, net.Listener, *node.Node) error) func(*testing.T, *memnet.Network) func() error {
		return func(t *testing.T, network *memnet.Network) func() error {
			config := withClientPorts(inMemory(1)[0], network)
			config.Listeners = []server.Listener{{Name: "web", Addr: choreAddr, Serve: serve}}
			s := startService(t, choreService, config)
			s.ready(t)
			return s.stop
		}
	}
	listen := func(t *testing.T, network *memnet.Network) net.Listener {
		port, err := network.Listen(choreAddr)
		must(t, err)
		return port
	}
	for name, begin := range map[string]func(*testing.T, *memnet.Network) (stop func() error){
		"the built-in port": func(t *testing.T, network *memnet.Network) func() error {
			config := withClientPorts(inMemory(1)[0], network)
			config.HTTP = choreAddr
			s := startService(t, choreService, config)
			s.ready(t)
			return s.stop
		},
		"ServeHandler": onListener(func(ctx context.Context, port net.Listener, n *node.Node) error {
			return server.ServeHandler(ctx, port, choreRoutes(n))
		}),
		"a listener whose calls know nothing of their server": onListener(func(ctx context.Context, port net.Listener, n *node.Node) error {
			pages := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				choreRoutes(n).ServeHTTP(w, r.WithContext(context.Background()))
			})}
			_ = pages.Serve(port)
			return pages.Shutdown(context.WithoutCancel(ctx))
		}),
		"an http.Server that stops before a Server": func(t *testing.T, network *memnet.Network) func() error {
			s := startService(t, choreService, inMemory(1)[0])
			s.ready(t)
			pages := &http.Server{Handler: choreRoutes(s)}
			go pages.Serve(listen(t, network))
			return func() error { return errors.Join(pages.Shutdown(t.Context()), s.stop()) }
		},
		"an http.Server beside a bare node": func(t *testing.T, network *memnet.Network) func() error {
			n := openBare(t)
			pages := &http.Server{Handler: choreRoutes(n)}
			go pages.Serve(listen(t, network))
			return func() error { return errors.Join(pages.Shutdown(t.Context()), n.Close(t.Context())) }
		},
		"ServeHandler beside a bare node": func(t *testing.T, network *memnet.Network) func() error {
			n, port := openBare(t), listen(t, network)
			ctx, cancel := context.WithCancel(t.Context())
			served := make(chan error)
			go func() { served <- server.ServeHandler(ctx, port, choreRoutes(n)) }()
			return func() error {
				cancel()
				return errors.Join(<-served, n.Close(t.Context()))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memnet.New()
				stop := begin(t, network)
				poll, feed := fetchChores(t, network, "POST", "/take"), fetchChores(t, network, "GET", "/v1/CHORES")
				time.Sleep(2 * time.Second)
				began := time.Now()
				must(t, stop())
				if took := time.Since(began); took > promptStop {
					t.Errorf("the stop took %v", took)
				}
				if got := poll(); !strings.HasPrefix(got, "503") || !strings.Contains(got, `"outcome":"not_applied"`) {
					t.Errorf("the long poll got %s", got)
				}
				if got := feed(); !strings.HasPrefix(got, "200") || !strings.HasSuffix(got, `"code":"unavailable"}`+"\n") {
					t.Errorf("the feed got %s", got)
				}
			})
		})
	}
}

// invitesRetry reports whether an error says that a call had no effect, and that another node may serve it.
func invitesRetry(err error) bool {
	return quorate.CodeOf(err) == quorate.CodeUnavailable && !quorate.OutcomeUnknown(err) && errors.Is(err, quorate.ErrClosed)
}

func TestEndWaits_LeavesOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := openBare(t), t.Context()
		defer n.Close(ctx)
		waits := map[string]func() error{
			"a blocked command": func() error { return errorOf(quorate.Do(ctx, n, takeChore{}, quorate.Wait(time.Minute))) },
			"AwaitRevision":     func() error { return errorOf(n.AwaitRevision(ctx, 1<<40)) },
			"a watch that ignores errors": func() (last error) {
				for _, last = range chores.Watch(ctx, n, 0) {
				}
				return last
			},
		}
		for _, when := range []string{"before", "after"} {
			var waiting sync.WaitGroup
			for name, wait := range waits {
				waiting.Go(func() {
					if err := wait(); !invitesRetry(err) {
						t.Errorf("%s that began %s EndWaits: %v", name, when, err)
					}
				})
			}
			time.Sleep(time.Second)
			n.EndWaits()
			began := time.Now()
			if waiting.Wait(); time.Since(began) > 0 {
				t.Errorf("waits that began %s EndWaits lasted %v more", when, time.Since(began))
			}
		}
		must(t, n.Update(ctx, func(tx *quorate.Tx) error { chores.Put(tx, 1, "sweep"); return nil }))
		if chore, err := quorate.Do(ctx, n, takeChore{}, quorate.Wait(time.Minute)); chore != "sweep" {
			t.Errorf("a command that may wait, and is not blocked: %q, %v", chore, err)
		}
	})
}

// The attempt of such a wait on the former leader has no reply, so its outcome would be unknown.
func TestEndWaits_WaitThatOutlivedALeader_IsNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var servers []running
		for _, config := range inMemory(3) {
			servers = append(servers, startService(t, choreService, config))
		}
		servers[0].found(t)
		var leader, follower running
		for _, s := range servers {
			if s.ready(t).Status(t.Context()).Role == node.Leader {
				leader = s
			} else {
				follower = s
			}
		}
		time.Sleep(10 * time.Second) // until all vote
		ended := make(chan error)
		go func() { ended <- errorOf(quorate.Do(t.Context(), follower, takeChore{}, quorate.Wait(time.Minute))) }()
		time.Sleep(time.Second)
		must(t, leader.stop())
		time.Sleep(5 * time.Second)
		select {
		case err := <-ended:
			t.Fatalf("the stop of the leader has ended the wait of another node: %v", err)
		default:
		}
		n := follower.ready(t)
		n.EndWaits()
		if err := <-ended; !invitesRetry(err) {
			t.Errorf("the wait ended with %v", err)
		}
		must(t, n.Update(t.Context(), func(tx *quorate.Tx) error { chores.Put(tx, 1, "sweep"); return nil }))
		time.Sleep(time.Second)
		if chore, err := quorate.Do(t.Context(), n, takeChore{}); chore != "sweep" {
			t.Errorf("the wait has taken a chore after its end: %v", err)
		}
	})
}

func TestStop_ListenerThatMountsTheServer_IsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		config := withClientPorts(inMemory(1)[0], network)
		config.Insecure = true
		mounted := make(chan http.Handler, 1)
		config.Listeners = []server.Listener{{Name: "web", Addr: choreAddr, Serve: func(ctx context.Context, port net.Listener, _ *node.Node) error {
			return server.ServeHandler(ctx, port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				<-ctx.Done()
				time.Sleep(time.Second) // as for the application's login
				w.Header().Set("Connection", "close")
				(<-mounted).ServeHTTP(w, r)
			}))
		}}}
		s := startService(t, choreService, config)
		mounted <- s
		must(t, s.ready(t).Update(t.Context(), func(tx *quorate.Tx) error { chores.Put(tx, 1, "sweep"); return nil }))
		answer := fetchChores(t, network, "POST", "/take")
		time.Sleep(time.Second)
		must(t, s.stop())
		if got := answer(); !strings.Contains(got, "sweep") {
			t.Errorf("got %s", got)
		}
	})
}
