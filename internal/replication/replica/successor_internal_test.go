package replica

import (
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/memnet"
)

type neverExecuted struct{}

func (neverExecuted) Apply(*quorate.Tx) (bool, error) { panic("the call was executed") }

func TestVoterKnowsCall(t *testing.T) {
	service := quorate.Define("asked", quorate.Write[neverExecuted]("KNOWN", ""))
	known := entry.AppendCalls(nil, []quorate.Call{{Name: "KNOWN"}})
	unknown := entry.AppendCalls(nil, []quorate.Call{{Name: "UNKNOWN"}})
	for name, c := range map[string]struct {
		request      []byte
		silent, want bool
	}{
		"known":        {request: known, want: true},
		"unknown":      {request: unknown},
		"no call":      {request: entry.AppendCalls(nil, nil)},
		"truncated":    {request: known[:len(known)/2]},
		"silent voter": {request: known, silent: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network, cluster := memnet.New(), transport.NewClusterID()
				open := func(host string) (*transport.Transport, transport.Member) {
					self := transport.Member{ID: transport.NewNodeID(), Addr: host + ":1"}
					listener, err := network.Listen(self.Addr)
					if err != nil {
						t.Fatal(err)
					}
					identify := func() (transport.ClusterID, transport.Member) { return cluster, self }
					port := transport.New(transport.Config{Listener: listener, Dial: network.Host(host).Dial, Self: identify})
					(&server{service: service, running: func() (*running, error) { return nil, notLeader() }}).register(port)
					port.Start()
					t.Cleanup(func() { port.Close() })
					return port, self
				}
				leader, _ := open("leader")
				_, voter := open("voter")
				if c.silent {
					voterKnowsCall(t.Context(), leader, voter, c.request) // opens the connection
					network.Cut("leader", "voter")
				}
				if got := voterKnowsCall(t.Context(), leader, voter, c.request); got != c.want {
					t.Errorf("got %t, want %t", got, c.want)
				}
			})
		})
	}
}
