package transport_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// stranger is a dialer that speaks the protocol by hand.
func stranger() transport.Member { return transport.Member{ID: "00000000000000ff", Addr: "x"} }

// mustDial connects from host x to a node, without a handshake.
func (w *world) mustDial(t testing.TB, to *node) net.Conn {
	t.Helper()
	conn, err := w.network.Host("x").Dial(t.Context(), to.member.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// mustGreet connects from host x to a node and passes the handshake.
func (w *world) mustGreet(t testing.TB, to *node, class transport.Class, from transport.Member) net.Conn {
	t.Helper()
	conn := w.mustDial(t, to)
	conn.Write(transport.Hello(class, 1, w.cluster, from, to.member.ID))
	if status, _, _, err := transport.ReadAnswer(conn); status != transport.Accepted || err != nil {
		t.Fatalf("handshake: %s, %v", status, err)
	}
	return conn
}

func TestHandshake_RefusalNamesBothIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
		other := transport.NewClusterID()
		otherNode := transport.NewNodeID()
		for _, c := range []struct {
			reason                   transport.Reason
			ours, theirs             transport.ClusterID
			wanted                   transport.NodeID
			inSentence, alsoSentence string
		}{
			{transport.WrongCluster, w.cluster, other, b.member.ID, w.cluster.String(), other.String()},
			{transport.NoCluster, w.cluster, transport.ClusterID{}, b.member.ID, w.cluster.String(), "cluster none"},
			{transport.WrongNode, w.cluster, w.cluster, otherNode, string(otherNode), string(b.member.ID)},
		} {
			a.cluster, b.cluster = c.ours, c.theirs
			to := transport.Member{ID: c.wanted, Addr: "b"}
			_, err := a.Call(t.Context(), to, transport.Calls, echo, nil)
			var refused *transport.RefusedError
			if !errors.As(err, &refused) || sent(err) != "unsent" {
				t.Errorf("%s: %v", c.reason, err)
				continue
			}
			want := transport.RefusedError{Reason: c.reason, Addr: "b", Cluster: c.theirs, Node: b.member.ID, WantedCluster: c.ours, WantedNode: c.wanted}
			if *refused != want {
				t.Errorf("got %+v, want %+v", *refused, want)
			}
			for _, part := range []string{c.reason.String(), c.inSentence, c.alsoSentence} {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%q does not say %q", err, part)
				}
			}
		}
		a.cluster, b.cluster = w.cluster, w.cluster
		mustEcho(t, a, b, transport.Calls)
		if a.Stats().RefusalsReceived != 3 || b.Stats().RefusalsSent != 3 {
			t.Errorf("%+v, %+v", a.Stats(), b.Stats())
		}
	})
}

func TestHandshake_NodeWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Probe))
		a.cluster = transport.ClusterID{}
		var refused *transport.RefusedError
		_, err := a.Call(t.Context(), b.member, transport.Log, echo, nil)
		if !errors.As(err, &refused) || refused.Reason != transport.NoCluster || sent(err) != "unsent" {
			t.Errorf("Log: %v", err)
		}
		mustEcho(t, a, b, transport.Probe)
		a.cluster = transport.NewClusterID() // another one: Probe does not mind
		mustEcho(t, b, b, transport.Probe)   // nor does it mind who calls
		b.cluster = transport.ClusterID{}
		c := w.mustStart(t, "c")
		mustEcho(t, c, b, transport.Probe)
	})
}

func TestProbeClass_ServesOnlyProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Log))
		_, err := a.Call(t.Context(), b.member, transport.Probe, echo, nil)
		var remote *transport.RemoteError
		if !errors.As(err, &remote) || remote.Text != "method 1 is not served on probe connections" {
			t.Errorf("Call = %v", err)
		}
	})
}

func TestHandshake_WrongGroupOrVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		b := w.mustStart(t, "b")
		newer := transport.Hello(transport.Log, 1, w.cluster, stranger(), "")
		newer[4] = 2
		newer = append(newer, "and whatever else version 2 says"...)
		for want, hello := range map[transport.Reason][]byte{
			transport.WrongGroup:   transport.Hello(transport.Log, 2, w.cluster, stranger(), ""),
			transport.WrongVersion: newer,
		} {
			conn := w.mustDial(t, b)
			conn.Write(hello)
			status, cluster, node, err := transport.ReadAnswer(conn)
			if status != want || cluster != w.cluster || node != b.member.ID || err != nil {
				t.Errorf("%s, want %s; cluster %s, node %s, %v", status, want, cluster, node, err)
			}
			conn.Close()
		}
	})
}

func TestHandshake_DialerChecksReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		l, err := w.network.Listen("liar")
		if err != nil {
			t.Fatal(err)
		}
		liar := transport.Member{ID: transport.NewNodeID(), Addr: "liar"}
		other := transport.ClusterID{7}
		answers := []struct {
			bytes []byte
			want  transport.Reason
		}{
			{transport.Acceptance(transport.Accepted, other, liar.ID), transport.WrongCluster},
			{transport.Acceptance(transport.Accepted, w.cluster, a.member.ID), transport.WrongNode},
			{transport.Acceptance(transport.NotAccepting, w.cluster, liar.ID), transport.NotAccepting},
		}
		go func() {
			defer l.Close()
			for _, answer := range answers {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				transport.ReadHello(conn)
				conn.Write(answer.bytes)
				defer conn.Close()
			}
		}()
		for _, answer := range answers {
			_, err := a.Call(t.Context(), liar, transport.Control, echo, nil)
			var refused *transport.RefusedError
			if !errors.As(err, &refused) || refused.Reason != answer.want {
				t.Errorf("Call = %v, want %s", err, answer.want)
			}
		}
	})
}

func TestHandshake_OtherProtocolGetsNoReply(t *testing.T) {
	broken := transport.Hello(transport.Log, 1, transport.ClusterID{1}, stranger(), "")
	broken[20] ^= 1
	unknownClass := transport.Hello(transport.Class(77), 1, transport.ClusterID{1}, stranger(), "")
	nameless := transport.Hello(transport.Log, 1, transport.ClusterID{1}, transport.Member{Addr: "x"}, "")
	for name, said := range map[string][]byte{
		"http":          []byte("GET / HTTP/1.1\r\nHost: b\r\n\r\n"),
		"redis":         []byte("*1\r\n$4\r\nPING\r\n"),
		"zeros":         make([]byte, 1000),
		"broken":        broken,
		"unknown class": unknownClass,
		"no node id":    nameless,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				w.cluster = transport.ClusterID{1}
				b := w.mustStart(t, "b")
				conn := w.mustDial(t, b)
				start := time.Now()
				conn.Write(said)
				if answer, err := io.ReadAll(conn); len(answer) > 0 || time.Since(start) != 0 {
					t.Errorf("answer %q, %v after %v", answer, err, time.Since(start))
				}
				if got := b.Stats(); got.HandshakesDropped != 1 || got.FramesIn != 0 || got.Incoming != 0 {
					t.Errorf("%+v", got)
				}
			})
		})
	}
}

func TestHandshake_Timeout_OfSilentAndSlowDialers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		b := w.mustStart(t, "b")
		start := time.Now()
		silent, slow := w.mustDial(t, b), w.mustDial(t, b)
		var dribble sync.WaitGroup
		defer dribble.Wait()
		dribble.Go(func() {
			for _, c := range transport.Hello(transport.Log, 1, w.cluster, stranger(), "") {
				if _, err := slow.Write([]byte{c}); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		})
		for _, conn := range []net.Conn{silent, slow} {
			if answer, err := io.ReadAll(conn); len(answer) > 0 || time.Since(start) != 5*time.Second {
				t.Errorf("answer %q, %v after %v", answer, err, time.Since(start))
			}
		}
	})
}

func TestHandshake_Timeout_OfSilentAcceptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		l, err := w.network.Listen("silent") // its backlog takes the connection
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		start := time.Now()
		_, err = a.Call(t.Context(), transport.Member{Addr: "silent"}, transport.Calls, echo, nil)
		if sent(err) != "unsent" || time.Since(start) != 5*time.Second {
			t.Errorf("Call = %v after %v", err, time.Since(start))
		}
	})
}

func TestTransport_Stream_CancelledDuringHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		l, err := w.network.Listen("silent") // its backlog takes the connection
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		_, err = a.Stream(ctx, transport.Member{Addr: "silent"}, upload, nil, strings.NewReader("x"))
		if sent(err) != "unsent" || !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("Stream = %v after %v", err, time.Since(start))
		}
	})
}

func TestTransport_Close_DuringHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b")
		l, err := w.network.Listen("silent")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		w.mustDial(t, b)
		result := make(chan error, 1)
		go func() {
			_, err := a.Call(t.Context(), transport.Member{Addr: "silent"}, transport.Calls, echo, nil)
			result <- err
		}()
		synctest.Wait()
		start := time.Now()
		a.Close()
		b.Close()
		if err := <-result; sent(err) != "unsent" || !errors.Is(err, transport.ErrClosed) || time.Since(start) != 0 {
			t.Errorf("Call = %v after %v", err, time.Since(start))
		}
	})
}

func TestTransport_BoundsHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		b := w.mustStart(t, "b", echoes(transport.Calls))
		for range transport.HandshakesMax {
			w.mustDial(t, b)
			synctest.Wait()
		}
		start := time.Now()
		one := w.mustDial(t, b)
		if _, err := one.Read(make([]byte, 1)); err != io.EOF || time.Since(start) != 0 {
			t.Errorf("one above the limit: %v after %v", err, time.Since(start))
		}
		mustEcho(t, w.mustStart(t, "a"), b, transport.Calls) // from another address
		time.Sleep(6 * time.Second)                          // the silent ones are gone
		if got := b.Stats().HandshakesDropped; got != transport.HandshakesMax+1 {
			t.Errorf("%d dropped handshakes counted", got)
		}
	})
}

func TestTransport_BoundsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
		conns := make([]net.Conn, transport.ConnectionsMax)
		for i := range conns {
			conns[i] = w.mustGreet(t, b, transport.Calls, stranger())
		}
		_, err := a.Call(t.Context(), b.member, transport.Calls, echo, nil)
		var refused *transport.RefusedError
		if !errors.As(err, &refused) || refused.Reason != transport.NotAccepting || sent(err) != "unsent" {
			t.Errorf("one above the limit: %v", err)
		}
		conns[0].Close()
		synctest.Wait()
		mustEcho(t, a, b, transport.Calls)
	})
}

func TestIncoming_ClosesAfterInvalidFrame(t *testing.T) {
	broken := transport.CallFrame(1, echo, []byte("hello"))
	broken[20] ^= 1
	for name, c := range map[string]struct {
		class transport.Class
		said  []byte
	}{
		"answer":                       {transport.Calls, transport.AnswerFrame(1, nil)},
		"pong":                         {transport.Calls, transport.PongFrame()},
		"chunk":                        {transport.Calls, transport.ChunkFrame()},
		"checksum":                     {transport.Calls, broken},
		"longer than its class allows": {transport.Control, transport.CallFrame(1, echo, make([]byte, 64<<10+1))},
		"chunk first":                  {transport.Bulk, transport.ChunkFrame()},
		"answer in a stream":           {transport.Bulk, append(transport.CallFrame(1, upload, nil), transport.AnswerFrame(1, nil)...)},
		"chunk after the end":          {transport.Bulk, bytes.Join([][]byte{transport.CallFrame(1, upload, nil), transport.EndFrame(), transport.ChunkFrame()}, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				b := w.mustStart(t, "b", echoes(transport.Calls), func(p *transport.Transport) {
					p.HandleStream(upload, func(ctx context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
						<-ctx.Done()
						return nil, nil
					})
				})
				conn := w.mustGreet(t, b, c.class, stranger())
				start := time.Now()
				conn.Write(c.said)
				if _, err := io.ReadAll(conn); time.Since(start) != 0 {
					t.Errorf("closed after %v, %v", time.Since(start), err)
				}
			})
		})
	}
}

func TestOutgoing_ClosesAfterInvalidFrame(t *testing.T) {
	for name, said := range map[string][]byte{
		"a call never made": transport.AnswerFrame(9, nil),
		"ping":              transport.PingFrame(),
		"call":              transport.CallFrame(1, echo, nil),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				a := w.mustStart(t, "a")
				liar := transport.Member{ID: transport.NewNodeID(), Addr: "liar"}
				l, err := w.network.Listen("liar")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				go func() {
					conn, err := l.Accept()
					if err != nil {
						return
					}
					defer conn.Close()
					transport.ReadHello(conn)
					conn.Write(transport.Acceptance(transport.Accepted, w.cluster, liar.ID))
					io.ReadFull(conn, transport.CallFrame(1, echo, nil))
					conn.Write(said)
					io.Copy(io.Discard, conn)
				}()
				start := time.Now()
				if _, err := a.Call(t.Context(), liar, transport.Calls, echo, nil); sent(err) != "maybe" || time.Since(start) != 0 {
					t.Errorf("Call = %v after %v", err, time.Since(start))
				}
			})
		})
	}
}

// judge is a Memory that refuses one member.
type judge struct {
	mu      sync.Mutex
	objects transport.NodeID
	met     []transport.Class
	refused []*transport.RefusedError
}

func (j *judge) objectTo(id transport.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.objects = id
}

func (j *judge) Starts() transport.Starts     { return transport.Starts{Count: 3, LastIndex: 7} }
func (j *judge) HasMet(transport.NodeID) bool { return true }

func (j *judge) StoredIndex(transport.NodeID) uint64 { return 7 }

func (j *judge) Check(from transport.NodeID, class transport.Class, starts transport.Starts, _ uint64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if starts.Count != 3 || starts.LastIndex != 7 {
		return fmt.Errorf("its starts are %+v", starts)
	}
	if from == j.objects {
		return errors.New("it is older")
	}
	j.met = append(j.met, class)
	return nil
}

func (j *judge) Refused(by *transport.RefusedError) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.refused = append(j.refused, by)
}

func TestHandshake_MemberThatIsNotAdmitted_SharesOnlyProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		start := func(host string, starts startNumber, admits func(transport.NodeID, uint64) bool) (*transport.Transport, transport.Member) {
			l, err := w.network.Listen(host)
			if err != nil {
				t.Fatal(err)
			}
			self := transport.Member{ID: transport.NewNodeID(), Addr: host}
			p := transport.New(transport.Config{
				Listener: l, Dial: w.network.Host(host).Dial, Group: 1, RollbackDetector: starts, Admits: admits,
				Self: func() (transport.ClusterID, transport.Member) { return w.cluster, self },
			})
			for _, class := range []transport.Class{transport.Control, transport.Probe} {
				p.Handle(class, transport.Method(class), func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) { reply(nil, nil) })
			}
			p.Start()
			t.Cleanup(func() { p.Close() })
			return p, self
		}
		var admittedStart atomic.Uint64
		a, first := start("a", 7, nil)
		b, second := start("b", 3, func(id transport.NodeID, start uint64) bool { return id == first.ID && start == admittedStart.Load() })
		for _, admitted := range []uint64{6, 7} {
			admittedStart.Store(admitted)
			for from, to := range map[*transport.Transport]transport.Member{a: second, b: first} {
				for _, class := range []transport.Class{transport.Control, transport.Probe} {
					_, err := from.Call(t.Context(), to, class, transport.Method(class), nil)
					refused, _ := errors.AsType[*transport.RefusedError](err)
					passes := admitted == 7 || class == transport.Probe
					if passes && err != nil || !passes && (refused == nil || refused.Reason != transport.NotAccepting) {
						t.Errorf("with start %d admitted, a %v call to %s returns %v", admitted, class, to.Addr, err)
					}
				}
			}
			time.Sleep(time.Minute) // the next call dials anew
		}
	})
}

// TestHandshake_RefusesOutdatedData checks that no call passes in either direction.
func TestHandshake_RefusesOutdatedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		var served atomic.Int32
		start := func(host string, memory *judge, admits func() bool) (*transport.Transport, transport.Member) {
			l, err := w.network.Listen(host)
			if err != nil {
				t.Fatal(err)
			}
			self := transport.Member{ID: transport.NewNodeID(), Addr: host}
			p := transport.New(transport.Config{
				Listener: l, Dial: w.network.Host(host).Dial, Group: 1, RollbackDetector: memory, Ready: admits,
				Self: func() (transport.ClusterID, transport.Member) { return w.cluster, self },
			})
			for _, class := range []transport.Class{transport.Control, transport.Probe} {
				p.Handle(class, transport.Method(class), func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
					served.Add(1)
					reply(nil, nil)
				})
			}
			p.Start()
			t.Cleanup(func() { p.Close() })
			return p, self
		}
		call := func(from *transport.Transport, to transport.Member, class transport.Class) (reason transport.Reason) {
			_, err := from.Call(t.Context(), to, class, transport.Method(class), nil)
			if refused, ok := errors.AsType[*transport.RefusedError](err); ok {
				return refused.Reason
			} else if err != nil {
				t.Fatal(err)
			}
			return transport.Accepted
		}
		admitted := false
		remembers, outdated := new(judge), new(judge)
		a, first := start("a", remembers, nil)
		b, second := start("b", outdated, func() bool { return admitted })
		if got := call(a, second, transport.Control); got != transport.NotAccepting {
			t.Errorf("a node that has only just started answers %v", got)
		}
		if got := call(a, second, transport.Probe); got != transport.Accepted || served.Load() != 1 {
			t.Errorf("a node that has only just started answers a probe with %v", got)
		}
		admitted = true
		// While a node searches for its cluster, its log may grow between the two halves.
		outdated.objectTo(second.ID)
		if got := call(b, second, transport.Probe); got != transport.Accepted {
			t.Errorf("a node that dials itself answers %v", got)
		}
		outdated.objectTo("")
		for _, class := range []transport.Class{transport.Control, transport.Probe} {
			served.Store(0)
			remembers.objectTo("")
			if got := call(b, first, class); got != transport.Accepted || served.Load() != 1 {
				t.Errorf("%v: without an objection: %v", class, got)
			}
			// The next call dials anew.
			time.Sleep(5 * time.Minute)
			served.Store(0)
			remembers.objectTo(second.ID)
			if got := call(b, first, class); got != transport.Outdated || len(outdated.refused) == 0 || outdated.refused[0].Message != "it is older" {
				t.Errorf("%v: the outdated one dials: %v, and gets %v", class, got, outdated.refused)
			}
			time.Sleep(5 * time.Minute)
			if got := call(a, second, class); got != transport.Outdated {
				t.Errorf("%v: the outdated one is dialed: %v", class, got)
			}
			if n := served.Load(); n != 0 {
				t.Errorf("%v: %d calls passed", class, n)
			}
			outdated.refused = nil
		}
	})
}
