package respapi_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/respapi"
)

// wholeMember has all methods of a node.
type wholeMember struct {
	quorate.DB
	nodeinfo.DescentFunc
	users *acl.List
}

func (wholeMember) Cluster() string     { return "c1" }
func (wholeMember) Ended() []string     { return []string{"c0"} }
func (wholeMember) RESPAddrs() []string { return []string{"n1:7301"} }
func (m wholeMember) ACL() *acl.List    { return m.users }
func (wholeMember) Health() error       { return errors.New("no leader") }

func (wholeMember) AwaitRevision(_ context.Context, revision uint64) (uint64, error) {
	return revision, nil
}

var _ nodeinfo.Member = wholeMember{}

// opaque is a wrapper without Unwrap.
type opaque struct{ quorate.Executor }

type transparent struct{ quorate.Executor }

func (w transparent) Unwrap() quorate.Executor { return w.Executor }

// translating replaces the addresses of the members.
type translating struct{ transparent }

func (translating) RESPAddrs() []string { return []string{"proxy:6379"} }

// partial passes on a single method.
type partial struct{ quorate.Executor }

func (partial) Cluster() string { return "own" }

type cyclic struct{ quorate.Executor }

func (w cyclic) Unwrap() quorate.Executor { return w }

func TestWrapper_KeepsTheMethodsOfANode(t *testing.T) {
	node := wholeMember{users: acl.Load(nil), DescentFunc: func() nodeinfo.Descent { return nodeinfo.Descent{Ancestors: []string{"d"}} }}
	const (
		all  = `true "c1" [c0] [d] [n1:7301] 7 true true`
		none = `false "" [] [] [] 0 false false`
	)
	for name, tt := range map[string]struct {
		on   quorate.Executor
		want string
	}{
		"node":             {node, all},
		"wrapper":          {transparent{node}, all},
		"two wrappers":     {transparent{transparent{node}}, all},
		"own method wins":  {transparent{translating{transparent{node}}}, `true "c1" [c0] [d] [proxy:6379] 7 true true`},
		"some methods":     {partial{node}, `true "own" [] [] [] 0 false false`},
		"no Unwrap":        {transparent{opaque{node}}, none},
		"nil is unwrapped": {transparent{}, none},
		"cycle":            {cyclic{node}, none},
		"DB without users": {struct{ quorate.DB }{node}, none},
	} {
		m := nodeinfo.FindMember(tt.on)
		reached, _ := m.AwaitRevision(t.Context(), 7)
		got := fmt.Sprintf("%t %q %v %v %v %d %t %t",
			m.Clustered, m.Cluster(), m.Ended(), m.Descent().Ancestors, m.RESPAddrs(), reached, m.ACL() == node.users, m.DB != nil)
		if got != tt.want {
			t.Errorf("%s: found %s, want %s", name, got, tt.want)
		}
	}
}

func TestWrapper_Health(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Service: notes, Executor: transparent{wholeMember{users: acl.Load(nil)}}})
	mustDial(t, address).mustAnswer("QUORATE HEALTH", "-TRYAGAIN this node cannot serve: no leader")
	_, address = mustServe(t, respapi.Config{})
	mustDial(t, address).mustAnswer("QUORATE HEALTH", "+OK")
}

func TestWrapper_Cluster(t *testing.T) {
	node := member{inmem.New(notes), "c1"}
	for want, on := range map[string]quorate.Executor{
		"*4 $2 c1 $7 n1:7301 $7 n2:7301 $2 c0": transparent{node},
		"*3 $2 c1 $10 proxy:6379 $2 c0":        translating{transparent{node}},
		"*1 $3 own":                            partial{node},
	} {
		_, address := mustServe(t, respapi.Config{Executor: on})
		mustDial(t, address).mustAnswer("QUORATE CLUSTER", want)
	}
}
