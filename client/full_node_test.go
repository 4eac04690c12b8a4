package client_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/sample/pile"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

var locksAndPiles = quorate.Define("app", lease.Service, pile.Service)

// smallNode is a follower whose Redis server gives the host of its clients six connections, on virtual time.
type smallNode struct {
	*quoratetest.Cluster
	t       *testing.T
	network *memnet.Network
	tls     *tls.Config
	// polls counts the frames of QUORATE POLL, and closed the connections that the client has closed after one.
	polls, closed atomic.Int64
}

func onSmallNode(t *testing.T, secure bool, test func(t *testing.T, s *smallNode)) {
	inBubble(t, func(t *testing.T) {
		s := &smallNode{Cluster: quoratetest.NewCluster(t, locksAndPiles, 3), t: t, network: memnet.New()}
		config := respapi.Config{Executor: s.Follower().Node(), MaxClients: 8}
		if secure {
			config.TLS, s.tls = testkit.Certificate(t)
			s.tls.ServerName = "127.0.0.1"
		}
		listener, err := s.network.Listen(address(0))
		s.must(err)
		testkit.Serve(t, respapi.New(config), listener)
		test(t, s)
	})
}

func (s *smallNode) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// pollConn counts the polls of a client.
type pollConn struct {
	net.Conn
	node   *smallNode
	polled atomic.Bool
}

func (c *pollConn) Close() error {
	if c.polled.Load() {
		c.node.closed.Add(1)
	}
	return c.Conn.Close()
}

func (c *pollConn) Write(b []byte) (int, error) {
	if n := bytes.Count(b, []byte("\r\nPOLL\r\n")); n > 0 {
		c.node.polls.Add(int64(n))
		c.polled.Store(true)
	}
	return c.Conn.Write(b)
}

func (s *smallNode) dial() *client.Client {
	c, err := client.Open(locksAndPiles, client.Config{Addrs: []string{address(0)}, TLS: s.tls, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := s.network.Host("c").Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &pollConn{Conn: conn, node: s}, nil
	}})
	s.must(err)
	s.t.Cleanup(func() { mustClose(s.t, c) })
	return c
}

func (s *smallNode) keep(on quorate.Executor) *lease.Session {
	session, err := lease.Keep(s.t.Context(), on, 3*time.Second)
	s.must(err)
	s.t.Cleanup(func() { _ = session.Close(context.Background()) })
	return session
}

// fill takes the remaining connections of the host of the clients, and returns the answer to the next one.
func (s *smallNode) fill() (refusal string) {
	for {
		conn, err := s.network.Host("c").Dial(s.t.Context(), address(0))
		s.must(err)
		if s.tls != nil {
			conn = tls.Client(conn, s.tls)
		}
		s.t.Cleanup(func() { conn.Close() })
		_, _ = io.WriteString(conn, "ECHO a\r\n")
		if line, _ := bufio.NewReader(conn).ReadString('\n'); line != "$1\r\n" {
			return line
		}
	}
}

// lockInTurn takes and releases one lock with each session, all at once, and returns how long that took.
func (s *smallNode) lockInTurn(sessions []*lease.Session, queued func()) time.Duration {
	first, err := sessions[0].Lock(s.t.Context(), "job")
	s.must(err)
	ctx := within(s.t, 2*time.Minute)
	var all sync.WaitGroup
	for _, session := range sessions {
		all.Go(func() {
			hold, err := session.Lock(ctx, "job")
			if err == nil {
				err = hold.Release(ctx)
			}
			if err != nil {
				s.t.Error(err)
			}
		})
		// The oldest call polls most often, so it should be first in the queue. The race detector shuffles calls that begin together.
		synctest.Wait()
	}
	time.Sleep(3 * time.Second)
	queued()
	began := time.Now()
	s.must(errors.Join(first.Context().Err(), first.Release(ctx)))
	all.Wait()
	return time.Since(began)
}

func TestFullNode_QueueOfALockMoves(t *testing.T) {
	onSmallNode(t, false, func(t *testing.T, s *smallNode) {
		session := s.keep(s.dial())
		var sessions []*lease.Session
		for range 100 {
			sessions = append(sessions, session)
		}
		took := s.lockInTurn(sessions, func() {
			s.polls.Store(0)
			time.Sleep(time.Second)
			if n := s.polls.Load(); n == 0 || n > 500 {
				t.Errorf("%d polls in a second without progress", n)
			}
		})
		if took > 5*time.Second {
			t.Errorf("100 handovers took %v", took)
		}
	})
}

func TestFullNode_BlockedCallsPoll(t *testing.T) {
	onSmallNode(t, false, func(t *testing.T, s *smallNode) {
		ctx, c := t.Context(), s.dial()
		session := s.keep(c)
		s.fill()
		var taken sync.Map
		var all sync.WaitGroup
		for i := range 20 {
			all.Go(func() {
				item, err := quorate.Do(ctx, c, pile.Take{Pile: "p"}, quorate.Wait(time.Minute), quorate.Once(quorate.CallID("take-"+strconv.Itoa(i))))
				if _, twice := taken.LoadOrStore(item, true); err != nil || twice {
					t.Errorf("take returns %q, %v", item, err)
				}
			})
		}
		all.Go(func() {
			if item, err := quorate.Ask(ctx, c, pile.Peek{Pile: "q"}, quorate.Wait(time.Minute)); item != "q" {
				t.Errorf("peek returns %q, %v", item, err)
			}
		})
		time.Sleep(3 * time.Second)
		for i := range 20 {
			_, err := quorate.Do(ctx, s, pile.Push{Pile: "p", Items: []string{strconv.Itoa(i)}})
			s.must(err)
		}
		_, err := quorate.Do(ctx, s, pile.Push{Pile: "q", Items: []string{"q"}})
		s.must(err)
		began := time.Now()
		all.Wait()
		_, err = quorate.Ask(ctx, c, lease.Await{Name: "none", Session: session.ID()}, quorate.Wait(time.Minute))
		if quorate.CodeOf(err) != quorate.CodeNotFound || time.Since(began) > time.Second {
			t.Errorf("a query that is not blocked returns %v after %v", err, time.Since(began))
		}

		began = time.Now()
		_, err = quorate.Do(ctx, c, pile.Take{Pile: "p"}, quorate.Wait(3*time.Second))
		if !errors.Is(err, pile.ErrEmpty) || time.Since(began).Round(100*time.Millisecond) != 3*time.Second {
			t.Errorf("the wait ends with %v after %v", err, time.Since(began))
		}
		canceled, cancel := context.WithCancel(ctx)
		time.AfterFunc(10*time.Millisecond, cancel) // during the first poll
		_, err = quorate.Do(canceled, c, pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
		if !errors.Is(err, context.Canceled) || quorate.OutcomeUnknown(err) {
			t.Errorf("the canceled call returns %v", err)
		}
	})
}

func TestFullNode_ClientsWithoutConnectionsKeepAndPassALock(t *testing.T) {
	for _, secure := range []bool{false, true} {
		onSmallNode(t, secure, func(t *testing.T, s *smallNode) {
			var sessions []*lease.Session
			for range 5 {
				sessions = append(sessions, s.keep(s.dial()))
			}
			took := s.lockInTurn(sessions, func() {
				s.network.Break("c", hostOf(0))
				time.Sleep(time.Microsecond)
				if refusal := s.fill(); refusal != "-ERR max number of clients reached\r\n" {
					t.Errorf("a Redis client gets %q", refusal)
				}
				time.Sleep(10 * time.Second)
			})
			if took > 3*time.Second {
				t.Errorf("5 handovers took %v", took)
			}
		})
	}
}

func TestFullNode_ReserveIsOnlyForUpkeep(t *testing.T) {
	onSmallNode(t, false, func(t *testing.T, s *smallNode) {
		s.fill()
		// This client claims that each of its connections is for upkeep.
		c, err := client.Open(locksAndPiles, client.Config{Addrs: []string{address(0)}, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := s.network.Host("c").Dial(ctx, addr)
			if err == nil {
				_, err = io.WriteString(conn, "\r\n")
			}
			return conn, err
		}})
		s.must(err)
		_, err = quorate.Do(within(t, time.Second), c, pile.Push{Pile: "p"})
		if err == nil || !strings.Contains(err.Error(), "max number of clients") || quorate.OutcomeUnknown(err) {
			t.Errorf("push returns %v", err)
		}
		mustClose(t, c)
		time.Sleep(time.Second)

		var open []*bufio.Reader
		for range 30 {
			conn, err := s.network.Host("c").Dial(t.Context(), address(0))
			s.must(err)
			defer conn.Close()
			_, _ = io.WriteString(conn, "\r\nECHO a\r\nQUORATE CLUSTER\r\n")
			replies := bufio.NewReader(conn)
			if line, _ := replies.ReadString('\n'); !strings.Contains(line, "max number of clients") {
				t.Errorf("ECHO returns %q", line)
			}
			_ = conn.SetDeadline(time.Now().Add(time.Millisecond))
			if line, _ := replies.ReadString('\n'); strings.HasPrefix(line, "*") {
				open = append(open, replies)
			}
			_ = conn.SetDeadline(time.Now().Add(3 * time.Second))
		}
		if len(open) != 18 {
			t.Errorf("one address got %d connections for upkeep", len(open))
		}
		for _, replies := range open {
			if _, err := io.Copy(io.Discard, replies); err != nil {
				t.Errorf("the node does not close the connection: %v", err)
			}
		}
	})
}

// The node gives up a poll before the client gives up its only connection.
func TestFullNode_PollKeepsItsConnectionWithoutALeader(t *testing.T) {
	onSmallNode(t, false, func(t *testing.T, s *smallNode) {
		c := s.dial()
		_, err := quorate.Do(t.Context(), c, pile.Push{Pile: "other", Items: []string{"a"}})
		s.must(err)
		s.fill()
		for _, n := range s.All() {
			s.Cut(n)
		}
		_, _ = quorate.Ask(within(t, 1500*time.Millisecond), c, pile.Peek{Pile: "p"}, quorate.Wait(time.Second))
		if s.polls.Load() == 0 || s.closed.Load() != 0 {
			t.Errorf("after %d polls, %d connections that carried one were closed", s.polls.Load(), s.closed.Load())
		}
	})
}

// Polls beyond the allowance for upkeep are put off, and take nothing from the rate of their user.
func TestFullNode_PollsLeaveTheRateToOtherCalls(t *testing.T) {
	onSmallNode(t, false, func(t *testing.T, s *smallNode) {
		c := s.dial()
		session := s.keep(c)
		sessions := slices.Repeat([]*lease.Session{session}, 200)
		took := s.lockInTurn(sessions, func() {
			_, err := auth.New(s.Leader().Node(), auth.Config{}).Command(t.Context(), "SETUSER", "default", "rate=20/s")
			s.must(err)
			time.Sleep(time.Second)
		})
		began := time.Now()
		for range 15 {
			_, err := quorate.Do(t.Context(), c, pile.Push{Pile: "p", Items: []string{"a"}})
			s.must(err)
		}
		if burst := time.Since(began); took > 20*time.Second || burst > 200*time.Millisecond {
			t.Errorf("200 handovers took %v, and then 15 calls took %v", took, burst)
		}
	})
}
