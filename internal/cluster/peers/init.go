package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Init is the operator's command that founds a cluster from nodes with empty data directories. The sender repeats an
// attempt until the cluster has a leader or init has failed. This file makes one attempt: it asks the nodes, lets
// clusterpolicy.Node.Init decide, and carries out the decision. Any node accepts an attempt and passes it on to the
// founder, which is the first node in Config.Join that may vote.
//
// Invariants:
//
//   - Attempts run concurrently, but only the goroutine of bootstrap.run founds a cluster, and it does so at most once.
//     So two inits cannot found two clusters on one node.
//   - A decision is carried out within askTimeout or is dropped, because the answers behind it grow old.
//   - No attempt waits for a missing node, so nothing is founded long after the sender has gone. Only a restore from a
//     backup that has begun continues by itself.

const (
	// hopsMax is how often an attempt is passed on: to a listed node, and from there to the founder. One more is for a restart.
	hopsMax = 3
	// attemptTimeout bounds an attempt at a peer port. Each of its nodes asks in two rounds, and the last may found.
	attemptTimeout = 10 * askTimeout
)

// InitAttempt is the request of transport.MethodInit.
type InitAttempt struct {
	clusterpolicy.Request
	// Hops counts how often the attempt was passed on.
	Hops int `json:"hops,omitempty"`
}

// InitProgress is the result of an attempt. Init has failed if it has a Failure, and is done if it has a Leader.
type InitProgress struct {
	// Waits says why another attempt is needed.
	Waits   string `json:"waits,omitempty"`
	Failure string `json:"failure,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	Leader  string `json:"leader,omitempty"`
	// Founded is true if this attempt has begun the cluster, and Restored if it has done so with a backup.
	Founded  bool `json:"founded,omitempty"`
	Restored bool `json:"restored,omitempty"`
	// NotReady says why the node cannot serve yet, if it is an initial member of the cluster that has the Leader.
	NotReady string `json:"not_ready,omitempty"`
}

// failure is the error of a restore for init, and its time.
type failure struct {
	err error
	at  time.Time
}

// TryInit makes one attempt of init on this node.
func (p *Protocols) TryInit(ctx context.Context, attempt InitAttempt) (progress InitProgress) {
	b := p.bootstrap
	if b.restoring.Load() {
		return InitProgress{Waits: fmt.Sprintf("the node %s is restoring the backup, and continues by itself", p.Own().Describe())}
	}
	// A restore that has failed since this init began ends it. An older failure belongs to an earlier init, and the
	// restore is tried again.
	if f := b.failure.Load(); f != nil && time.Since(f.at) <= attempt.Elapsed {
		return InitProgress{Failure: fmt.Sprintf("the node %s has founded no cluster: %v", p.Own().Describe(), f.err)}
	}
	// The first round asks the configured addresses. The second asks the addresses that those nodes advertise, and
	// their members, so that an existing cluster is found.
	answers := b.askAll(ctx, p.config.Settings().Others)
	answers = append(answers, b.askAll(ctx, b.node().InitAddrs(answers))...)
	n := b.node()
	switch action := n.Init(answers, attempt.Request, transport.NewClusterID().String()); action.Kind {
	case clusterpolicy.Proceed:
		// A cluster exists, and action.In is its leader.
		progress = InitProgress{Cluster: action.In.Cluster, Leader: action.In.Title()}
		if err := p.CanServe(); err != nil && slices.Contains(action.In.First, n.Node) {
			progress.NotReady = err.Error()
		}
	case clusterpolicy.Decline:
		progress.Failure = action.Err.Error()
	case clusterpolicy.Forward:
		if attempt.Hops++; attempt.Hops > hopsMax {
			return InitProgress{Failure: "the nodes disagree on --join, and each passes init on to another: restart them with the same list"}
		}
		// SendInit also describes an error in Waits, so the sender tries again.
		progress, _ = SendInit(ctx, p.Port, transport.Member{ID: action.In.Node, Addr: action.In.Peer}, attempt)
	case clusterpolicy.Found, clusterpolicy.Restore:
		progress.Waits = "the new cluster has no leader yet"
		select {
		case b.founding <- action:
			progress.Founded, progress.Restored = true, action.Kind == clusterpolicy.Restore
		case <-time.After(askTimeout): // another init was faster, or the decision is getting old
		case <-ctx.Done():
		}
	default:
		progress.Waits = action.Text
	}
	return progress
}

// SendInit makes an attempt on another node. After an error, the result says what init waits for.
func SendInit(ctx context.Context, port *transport.Transport, to transport.Member, attempt InitAttempt) (progress InitProgress, err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	progress, err = callProbe[InitProgress](ctx, port, to, transport.MethodInit, attempt)
	if err != nil {
		return InitProgress{Waits: (&peerinfo.Answer{Addr: to.Addr, Err: err}).DescribeError()}, err
	}
	return progress, nil
}

// serveInit makes an attempt for a command or for another node.
func (p *Protocols) serveInit(ctx context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	var attempt InitAttempt
	if err := json.Unmarshal(body, &attempt); err != nil || attempt.Voters < 0 || attempt.Voters > clusterpolicy.MembersMax {
		reply(nil, fmt.Errorf("invalid request for init: %.200q", body))
		return
	}
	// The attempt uses the connection's context, which ends when this node has closed or the sender has gone.
	if !p.replica.Calls().RunUntilClosing(func(context.Context) { reply(json.Marshal(p.TryInit(ctx, attempt))) }) {
		reply(json.Marshal(InitProgress{Waits: "the node " + p.Own().Describe() + " is closing"}))
	}
}

// found carries out a decision of init, on the goroutine of bootstrap.run. After an error the node has to stop.
func (b *bootstrap) found(ctx context.Context, action clusterpolicy.Action) error {
	if action.Kind == clusterpolicy.Found {
		return b.enter(action.Profiles, action.Save)
	}
	b.restoring.Store(true)
	b.presence.await("this node is restoring the backup")
	b.records.learn(action.Profiles, "")
	opened, err := b.config.Restore(peerinfo.InitialMembers(action.Profiles), action.Voters)
	if err != nil {
		b.failure.Store(&failure{err, time.Now()})
	}
	// The failure is stored first, so an attempt always sees the running restore or its result.
	b.restoring.Store(false)
	switch {
	case err != nil && !opened:
		// The directory is unchanged, so the node can wait for another init.
		b.config.Log.Error("init has founded no cluster", "error", err)
		return nil
	case err != nil:
		// The directory may hold a part of the backup. The node stops, and its next start empties the directory. It
		// first waits, so that the next attempt of init can fetch the reason.
		backoff.Sleep(ctx, askTimeout)
	}
	return err
}
