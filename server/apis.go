package server

import (
	"cmp"
	"context"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/admin"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/rows"
)

// newHTTP returns the HTTP API of an instance, with the dashboard and the metrics.
func (s *Server) newHTTP(in *instance) *httpapi.Server {
	n := in.node
	routes := in.dashboard.Routes()
	routes["GET /metrics"] = metrics.Handler(s.metricsOf(in))
	s.addLogLevel(routes, in.users)
	config := httpapi.Config{
		Executor:      in.executor,
		Status:        func(ctx context.Context) any { return n.Status(ctx) },
		Members:       func(ctx context.Context) any { return n.Status(ctx).Members },
		UpgradeStatus: func(ctx context.Context) any { return n.Status(ctx).Upgrade() },
		Verify:        func(ctx context.Context) (any, error) { return verify(ctx, n) },
		ChooseCopy:    n.ChooseCopy,
		ContentHash:   inner.Of(n).ContentHash,
		Backup:        n.Backup,
		View:          n.View,
		Rows:          rows.New(n, in.users),
		Page:          in.dashboard.Page(),
		Routes:        routes,
		Ready:         n.Ready,
		LocallyReady:  n.LocallyReady,
		TLS:           s.tls,
		AlsoPlain:     s.config.Node.AlsoPlain,
		Users:         in.users,
		Hosts:         s.config.hosts(),
		Log:           s.config.Log,
	}
	inner.Set(&config, verbsOf(n))
	return httpapi.New(config)
}

// verbsOf returns the administrative verbs that both APIs serve through a node.
func verbsOf(n *node.Node) []admin.Verb {
	return admin.Verbs(admin.Functions{
		RemoveMember: n.RemoveMember, MakeLeader: n.MakeLeader, SetVoters: n.SetVoters, Init: initOf(n), FinishUpgrade: n.FinishUpgrade,
	})
}

// verify returns the result of Node.Verify with the text of its Err, so that a script needs to look at one field only.
func verify(ctx context.Context, n *node.Node) (any, error) {
	found, err := n.Verify(ctx)
	result := struct {
		node.Verification
		Problem string `json:"problem,omitempty"`
	}{Verification: found}
	if problem := found.Err(); problem != nil {
		result.Problem = problem.Error()
	}
	return result, err
}

// newRESP returns the server of the Redis protocol, which clients reach at an address.
func (s *Server) newRESP(in *instance, address string) *respapi.Server {
	n := in.node
	config := respapi.Config{
		Executor:     in.executor,
		Table:        s.config.Redis,
		Address:      address,
		TLS:          s.redisTLS(),
		AlsoPlain:    s.config.Node.AlsoPlain,
		Users:        in.users,
		MaxClients:   s.config.RESPMaxClients,
		Status:       func(ctx context.Context) any { return n.Status(ctx) },
		MarkStopping: inner.Of(n).MarkStopping,
		Recover: func(ctx context.Context, confirmed bool, lost []string) (any, error) {
			if confirmed {
				return n.Recover(ctx, lost...)
			}
			return n.PlanRecovery(ctx, lost...)
		},
		Voters:  inner.Of(n).Voters,
		Version: s.version(),
		Log:     s.config.Log,
	}
	inner.Set(&config, verbsOf(n))
	return respapi.New(config)
}

// version returns the version of the program, or unknown.
func (s *Server) version() string { return cmp.Or(s.service.ProgramVersion(), "unknown") }
