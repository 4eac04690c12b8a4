package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/node"
)

// Unwrap lets packages httpapi, respapi and auth use the server like a node, before Run and across restarts: see
// quorate.Executor. The result is no *node.Node; Server.Node returns that.
func (s *Server) Unwrap() quorate.Executor {
	return member{s, func() nodeinfo.Descent {
		if in := s.running(); in != nil {
			return nodeinfo.FindMember(in.node).Descent()
		}
		return nodeinfo.Descent{}
	}}
}

// member is the nodeinfo.Member of the node that a server runs at the moment.
type member struct {
	*Server
	nodeinfo.DescentFunc
}

var _ nodeinfo.Member = member{}

// fromNode returns what get returns for the current node, or none while no node runs.
func fromNode[T any](m member, get func(*node.Node) T, none T) T {
	if in := m.running(); in != nil {
		return get(in.node)
	}
	return none
}

// Unwrap ends the chain.
func (member) Unwrap() quorate.Executor { return nil }

// Cluster implements nodeinfo.Member.
func (m member) Cluster() string { return fromNode(m, (*node.Node).Cluster, "") }

// Ended implements nodeinfo.Member.
func (m member) Ended() []string {
	return fromNode(m, func(n *node.Node) []string { return inner.Of(n).Ended() }, nil)
}

// RESPAddrs implements nodeinfo.Member.
func (m member) RESPAddrs() []string {
	return fromNode(m, func(n *node.Node) []string { return inner.Of(n).RESPAddrs() }, nil)
}

// Health implements nodeinfo.Member.
func (m member) Health() error { return fromNode[error](m, (*node.Node).Health, errNotServing) }

// ACL implements nodeinfo.Member. Without a node the users are unknown, and the zero List admits nobody.
func (m member) ACL() *acl.List { return fromNode(m, (*node.Node).ACL, &unknownUsers) }

var unknownUsers acl.List

// CallTimeout is node.Node.CallTimeout.
func (m member) CallTimeout() time.Duration { return m.config.callTimeout() }

// MemoryBytes is node.Node.MemoryBytes.
func (m member) MemoryBytes() int64 { return m.config.Node.MemoryBytes }

// Feeds is for nodeinfo.FindFeeds.
func (m member) Feeds() *nodeinfo.Feeds { return m.feeds }

// AwaitRevision implements nodeinfo.Member.
func (m member) AwaitRevision(ctx context.Context, revision uint64) (reached uint64, err error) {
	for in := (*instance)(nil); ; {
		if in, err = m.await(ctx, in); err != nil {
			return 0, m.noNode(err)
		}
		if reached, err = in.node.AwaitRevision(ctx, revision); err == nil || !errors.Is(in.node.Err(), node.ErrRestart) {
			return reached, err
		}
	}
}

// guardFunc has an unexported name, so that a Server can embed it.
type guardFunc = core.GuardFunc

// followGuard returns the function that finds the guard around service code. That is the guard of the node, or a spare
// one for the API servers that are created before the node.
func (s *Server) followGuard() guardFunc {
	spare := usercode.New(s.config.Log, s.config.callTimeout(), nil)
	spare.Close() // it still works, and keeps no goroutines
	return func() core.Guard {
		if in := s.running(); in != nil {
			return core.GuardOf(in.node)
		}
		return spare
	}
}

func (c *Config) callTimeout() time.Duration {
	return cmp.Or(c.Node.CallTimeout, statemachine.TimeoutDefault)
}
