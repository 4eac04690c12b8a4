package transport_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/replication/transport"
)

// startNumber is the RollbackDetector of a node that has started so many times. It refuses nobody.
type startNumber uint64

func (n startNumber) Starts() transport.Starts          { return transport.Starts{Count: uint64(n)} }
func (startNumber) HasMet(transport.NodeID) bool        { return false }
func (startNumber) StoredIndex(transport.NodeID) uint64 { return 0 }
func (startNumber) Refused(*transport.RefusedError)     {}

func (startNumber) Check(transport.NodeID, transport.Class, transport.Starts, uint64) error {
	return nil
}

// A machine that loses power closes no connection. Its calls end as soon as its next start is met, whoever dials.
func TestTransport_Restart_EndsEarlierCalls(t *testing.T) {
	for _, restartedDials := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			held := make(chan context.Context, 1)
			b := w.mustStart(t, "b", echoes(transport.Control), func(p *transport.Transport) {
				p.Handle(transport.Calls, hold, func(ctx context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
					held <- ctx
					reply(nil, nil)
				})
			})
			meet := func(id transport.NodeID, host string, number startNumber) *node {
				l, err := w.network.Listen(host)
				if err != nil {
					t.Fatal(err)
				}
				n := &node{member: transport.Member{ID: id, Addr: host}}
				n.Transport = transport.New(transport.Config{
					Listener: l, Dial: w.network.Host(host).Dial, Group: 1, RollbackDetector: number,
					Self: func() (transport.ClusterID, transport.Member) { return w.cluster, n.member },
				})
				echoes(transport.Control)(n.Transport)
				n.Start()
				t.Cleanup(func() { n.Close() })
				if restartedDials {
					mustEcho(t, n, b, transport.Control)
				} else {
					mustEcho(t, b, n, transport.Control)
				}
				return n
			}
			id := transport.NewNodeID()
			if _, err := meet(id, "first", 1).Call(t.Context(), b.member, transport.Calls, hold, nil); err != nil {
				t.Fatal(err)
			}
			call := <-held
			w.network.Cut("first", "b")
			meet(transport.NewNodeID(), "other", 2)
			meet(id, "same-start", 1)
			if call.Err() != nil {
				t.Error("the call has ended without a restart of its node")
			}
			meet(id, "restarted", 2)
			if call.Err() == nil {
				t.Errorf("the call continues after the restart (the restarted node dials: %t)", restartedDials)
			}
		})
	}
}
