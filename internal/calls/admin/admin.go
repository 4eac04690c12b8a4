// Package admin declares the administrative verbs that both the HTTP API and the Redis protocol serve.
//
// A verb has one name, one argument and one rule of admission, whatever protocol carries it. The servers only read the argument
// and the timeout in their own syntax, and write the result.
package admin

import (
	"context"
	"fmt"
	"strings"
)

// The names of the verbs, which are the subcommands of QUORATE. The audit trail has them in lower case.
const (
	RemoveMember  = "REMOVE-MEMBER"
	MakeLeader    = "MAKE-LEADER"
	SetVoters     = "SET-VOTERS"
	Init          = "INIT"
	FinishUpgrade = "FINISH-UPGRADE"
)

// Argument is what a verb takes.
type Argument int

// The arguments of verbs.
const (
	Nothing Argument = iota
	Member           // a name, an id or a peer address
	Voters           // a positive number; the node knows the upper limit
	OptionalVoters
)

// Request is the argument of one use of a verb. Its JSON is the body of an HTTP request.
type Request struct {
	Member string `json:"member,omitempty"`
	Voters int    `json:"voters,omitempty"`
}

// Functions carry out the verbs, and are usually the methods of a node. A server lacks the verb of a nil function.
type Functions struct {
	RemoveMember, MakeLeader func(ctx context.Context, member string) error
	SetVoters                func(ctx context.Context, voters int) error
	// Init gets 0 for the default number of voters.
	Init          func(ctx context.Context, voters int) (any, error)
	FinishUpgrade func(context.Context) error
}

// Verb is one administrative action of a server.
type Verb struct {
	Name string
	// Path is the route for POST. It has two segments after /v1, so it takes no name from a service.
	Path    string
	Summary string
	Takes   Argument
	// Ability continues "this server cannot", for a server that lacks the verb.
	Ability string
	// IsServed is false if the server has no function for the verb.
	IsServed bool

	run func(context.Context, Request) (result any, err error)
}

// Verbs returns all verbs, bound to the functions.
func Verbs(f Functions) []Verb {
	return []Verb{{
		Name: RemoveMember, Path: "/v1/members/remove", Takes: Member,
		Summary: "Removes a member, given by its name, id or peer address, from the cluster",
		Ability: "change the members", IsServed: f.RemoveMember != nil,
		run: func(ctx context.Context, r Request) (any, error) { return nil, f.RemoveMember(ctx, r.Member) },
	}, {
		Name: MakeLeader, Path: "/v1/members/make-leader", Takes: Member,
		Summary: "Transfers leadership to a member, given by its name, id or peer address",
		Ability: "change the members", IsServed: f.MakeLeader != nil,
		run: func(ctx context.Context, r Request) (any, error) { return nil, f.MakeLeader(ctx, r.Member) },
	}, {
		Name: SetVoters, Path: "/v1/members/set-voters", Takes: Voters,
		Summary: "Sets the number of voters of the cluster",
		Ability: "change the members", IsServed: f.SetVoters != nil,
		run: func(ctx context.Context, r Request) (any, error) { return nil, f.SetVoters(ctx, r.Voters) },
	}, {
		Name: Init, Path: "/v1/cluster/init", Takes: OptionalVoters,
		Summary: "Founds a new cluster of the nodes that wait for one",
		Ability: "found a cluster", IsServed: f.Init != nil,
		run: func(ctx context.Context, r Request) (any, error) { return f.Init(ctx, r.Voters) },
	}, {
		Name: FinishUpgrade, Path: "/v1/upgrade/finish", Takes: Nothing,
		Summary: "Raises the cluster to the highest level that its members support",
		Ability: "finish an upgrade", IsServed: f.FinishUpgrade != nil,
		run: func(ctx context.Context, _ Request) (any, error) { return nil, f.FinishUpgrade(ctx) },
	}}
}

// Users admits administrators, and records what they do. It is the inner part of auth.Users.
type Users interface {
	Administer(ctx context.Context, action string) error
	AdmitInit(ctx context.Context, hasCluster bool) error
}

// Run carries out a verb that is served, if the user of ctx may use it. The result is nil if the verb has none.
func (v Verb) Run(ctx context.Context, users Users, hasCluster bool, r Request) (result any, err error) {
	if v.Name == Init { // there may be no state yet that has the users and the audit trail
		err = users.AdmitInit(ctx, hasCluster)
	} else {
		err = users.Administer(ctx, v.action(r))
	}
	if err != nil {
		return nil, err
	}
	return v.run(ctx, r)
}

// action returns the line of the audit trail.
func (v Verb) action(r Request) string {
	name := strings.ToLower(v.Name)
	switch v.Takes {
	case Member:
		return fmt.Sprintf("%s %.128q", name, r.Member)
	case Voters:
		return fmt.Sprintf("%s %d", name, r.Voters)
	}
	return name
}
