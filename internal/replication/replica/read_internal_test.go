package replica

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/memnet"
)

func TestReader_RequestReadIndex_NamesTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cluster := memnet.New(), transport.NewClusterID()
		leader, follower := transport.Member{ID: "0000000000000001", Addr: "a:1"}, transport.Member{ID: "0000000000000002", Addr: "b:1"}
		listener, err := network.Listen(leader.Addr)
		if err != nil {
			t.Fatal(err)
		}
		server := transport.New(transport.Config{
			Listener: listener, Dial: network.Host("a").Dial, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return cluster, leader },
		})
		server.Handle(transport.Control, transport.MethodReadIndexInTerm, func(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
			reply(fmt.Appendf(nil, "%d", body), nil)
		})
		server.Start()
		defer server.Close()
		r := &reader{port: transport.New(transport.Config{
			Dial: network.Host("b").Dial, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return cluster, follower },
		})}
		defer r.port.Close()
		var got []string
		for _, term := range []uint64{7, 7, 300} {
			body, err := r.requestReadIndex(t.Context(), leader, term, nil)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, string(body))
		}
		if want := []string{"[7]", "[7]", "[172 2]"}; !slices.Equal(got, want) {
			t.Errorf("the leader got %q, want %q", got, want)
		}
	})
}

func TestReplica_ServeReadIndexInTerm_RefusesOtherBodies(t *testing.T) {
	for _, body := range [][]byte{nil, {0x80}, {7, 0}} {
		var refusal error
		new(server).serveReadIndexInTerm(t.Context(), transport.Member{}, body, func(_ []byte, err error) { refusal = err })
		if refusal == nil {
			t.Errorf("the request %v was not refused", body)
		}
	}
}
