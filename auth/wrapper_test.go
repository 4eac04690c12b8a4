package auth_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

type wrapper struct{ quorate.Executor }

func (w wrapper) Unwrap() quorate.Executor { return w.Executor }

// A server on a wrapper of a node has the node's users and cluster.
func TestWrapper_KeepsTheNode(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, service, 1).Leader().Node()
		s := serve(t, n, auth.Config{})
		s.acl("SETUSER ann on >secret ~* &* +@all")

		s.network = memnet.New()
		l, err := s.network.Listen(address)
		s.must(err)
		testkit.Serve(t, respapi.New(respapi.Config{Executor: wrapper{wrapper{n}}, Table: table}), l)
		worker := s.dial()
		worker.want("AUTH ann secret", "OK")
		if reply := worker.redis("QUORATE CLUSTER"); !strings.Contains(reply, n.Cluster()) {
			t.Errorf("QUORATE CLUSTER replied %q, want the id %s", reply, n.Cluster())
		}
	})
}
