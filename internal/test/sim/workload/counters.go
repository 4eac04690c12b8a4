package workload

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/values"
)

// Every plan has one client whose history is checked. This workload adds more.
var _ = feature.Register(feature.Feature{Name: "counters", Class: feature.ClassWorkload, Draw: func(p *plan.Plan, r *rand.Rand) any {
	p.Load.Clients, p.Load.Think = 3+r.IntN(4), p.Load.Think/2
	return p.Load
}})

// route is how a client reaches the cluster.
type route int

const (
	routeEmbedded route = iota // in the process of a node
	routeGoClient
	routeHTTP
	routeCount
)

// routeOf returns the route of a client.
func routeOf(p plan.Plan, client int) route {
	if p.Product == nil {
		return routeEmbedded
	}
	return route((p.Seed + uint64(client)) % uint64(routeCount))
}

// send sends the calls of some operations on the route of the client. Its results are those of World.Execute.
func (c *client) send(ctx context.Context, at int, operations []*Operation, calls []quorate.Call) (replies []quorate.Reply, sent, received bool) {
	switch c.route {
	case routeGoClient:
		return c.sim.ProgramFor("counters").Client.Execute(ctx, calls), true, true
	case routeHTTP:
		for _, o := range operations {
			reply, err := post(ctx, c.sim.ProgramFor("counters"), at, o)
			if err != nil {
				reply.Err = &quorate.Error{Code: quorate.CodeUnavailable, Message: err.Error(), OutcomeUnknown: true}
			}
			replies = append(replies, reply)
		}
		return replies, true, true
	}
	return c.sim.Execute(ctx, at, calls)
}

// post sends an operation over HTTP. It returns an error if there is no response.
func post(ctx context.Context, g *world.Program, at int, o *Operation) (reply quorate.Reply, err error) {
	body, err := json.Marshal(jsonArguments(o))
	if err != nil {
		return reply, err
	}
	response, err := g.Request(ctx, at, http.MethodPost, "/v1/"+o.call.Name, body, o.ID)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	var result struct {
		Value          any
		Revision       uint64
		Error, Outcome string
		Code           quorate.Code
	}
	if err := json.NewDecoder(response.Body).Decode(&result); err != nil {
		return reply, err
	}
	if result.Code == quorate.CodeInvalid {
		g.World.Fail("answers", "the HTTP API refuses %s: %s", body, result.Error)
	}
	if response.StatusCode != http.StatusOK {
		return quorate.Reply{Err: &quorate.Error{Code: result.Code, Message: result.Error, OutcomeUnknown: result.Outcome == "unknown"}}, nil
	}
	switch value := result.Value.(type) {
	case float64:
		reply.Value = values.Int(int64(value)) // the values of a run stay far below 2^53
	case string:
		reply.Value = values.Bytes(value)
	case bool:
		reply.Value = values.Bool(value)
	}
	reply.Revision = result.Revision
	return reply, nil
}

func jsonArguments(o *Operation) map[string]any {
	arguments := map[string]any{"key": o.Key}
	if o.Writes() {
		arguments["token"], arguments["takes"] = o.Token, o.Takes.String()
	}
	if o.Name == "inc" {
		arguments["by"] = o.By
	}
	if o.Put != "" {
		arguments["value"] = valueOf(o.Put)
	}
	if o.Expect != "" {
		arguments["expect"] = valueOf(o.Expect)
	}
	return arguments
}
