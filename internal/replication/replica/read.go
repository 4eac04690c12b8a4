package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/readindex"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage/wal"
)

// This file serves linearizable reads from the state of this node, whether it leads or follows.
//
// The state of a node may be old: a follower lags, and a leader may have been deposed without knowing it. So a read
// uses Raft's read index (section 6.4 of Ongaro's dissertation). It needs no log entry and no lease:
//
//  1. The read waits for a round of confirmation, which it shares with concurrent reads (package readindex). In a
//     leader's round, a majority confirms that it knows no later term, and the leader waits until it has applied what
//     was committed when the round began. In a follower's round, the follower asks the leader, which confirms itself
//     in that way and returns its applied index.
//  2. A follower waits until its own state has reached that index.
//  3. The queries run on the state.
//
// Invariants:
//
//   - A read sees every write that was acknowledged before the read began. For that, it uses only a round that began
//     after the read arrived. No clock decides whether a read is correct.
//   - A state that is known to be damaged answers nothing. Group.CheckState reports that, and is called before and
//     after a read, because the damage may be found meanwhile.
//   - A follower whose state is ahead of a confirmed leader stops: the cluster has lost committed entries.
//
// Goroutines: any number of callers run read and refresh concurrently. askLeader runs in the rounds of
// followerRounds, which may overlap. The leader starts a goroutine for each request of a follower that must wait. The
// fields of reader that change after start are safe for concurrent use.

// catchUpMax is how long a query waits for the state of this node to catch up with the leader's state, before it is
// forwarded to the leader. A follower that keeps up needs less than one disk sync.
const catchUpMax = 250 * time.Millisecond

// reader executes queries on the state of this node.
type reader struct {
	group   *raftgroup.Group
	machine *statemachine.Machine
	wal     *wal.Log
	clock   *clocksync.Clock
	port    *transport.Transport
	// noLeader returns the error for a read while this node knows no leader.
	noLeader func() *quorate.Error
	slow     *slowLog
	// closing is closed when the replica begins to close.
	closing <-chan struct{}
	// stopping is closed when a stop begins, which ends long queries.
	stopping <-chan struct{}

	leaderRounds   *readindex.Coalescer // used while this node leads; asks the voters
	followerRounds *readindex.Coalescer // used while it does not; asks the leader
	// age records the newest round that the state has caught up with. Stale reads rely on it (stale.go).
	age stateAge
	// acknowledged is the newest revision of a write that the leader has answered through this node. Stale reads wait
	// for it.
	acknowledged watermark.Mark
}

// start creates the coalescers, which record the duration of each round in durations.
func (r *reader) start(durations *stats.Durations) {
	r.leaderRounds = readindex.New(r.group)
	r.leaderRounds.Rounds = durations
	r.followerRounds = readindex.ForFollower(r.askLeader)
	r.followerRounds.Rounds = durations
}

func (r *reader) close() {
	r.followerRounds.Close()
	r.leaderRounds.Close()
}

// read executes queries as a linearizable read. It returns errBehind if the state takes longer than catchUpMax to catch
// up, or if the node closes meanwhile: a node that was removed from the cluster gets no more entries. The router then
// forwards the queries to the leader.
func (r *reader) read(ctx context.Context, calls []quorate.Call) ([]quorate.Reply, error) {
	began := time.Now()
	if err := r.refreshWith(ctx, r.catchUpBriefly); err != nil {
		return nil, asUnavailable(err)
	}
	replies, _ := r.executeQueries(ctx, calls, began)
	// An entry that the read has waited for may have shown that the state differs from the leader's state.
	if err := r.group.CheckState(); err != nil {
		return nil, err
	}
	return replies, nil
}

// executeQueries executes queries on the state as it is. began is when they arrived, for the log of slow calls. It reports
// whether they have run longer than the time limit of a call.
func (r *reader) executeQueries(ctx context.Context, calls []quorate.Call, began time.Time) (replies []quorate.Reply, wereLong bool) {
	ready := time.Now()
	asker := statemachine.Asker{Context: askerOf(ctx, calls), Stopping: r.stopping}
	replies, wereLong = r.machine.ReadFor(asker, calls, r.clock.Reading().Time)
	r.slow.queries(calls, time.Since(began), time.Since(ready))
	return replies, wereLong
}

// askerKey is the context key of a longer context. A query that may wait has little time to reach a leader, and its caller's time to run.
type askerKey struct{}

// askerOf returns the context until whose end queries may run.
func askerOf(ctx context.Context, calls []quorate.Call) context.Context {
	if bridge.Waits(calls) {
		if asker, ok := ctx.Value(askerKey{}).(context.Context); ok {
			return asker
		}
	}
	return ctx
}

// readOnLeader executes the queries that another node has forwarded, once this node is confirmed as the leader.
func (r *reader) readOnLeader(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	began := time.Now()
	if _, err := r.confirmLeader(ctx); err != nil {
		return refuse(len(calls), err)
	}
	replies, _ := r.executeQueries(ctx, calls, began)
	return replies
}

// confirmLeader waits for a round in which a majority confirms this node as the leader. The round also waits for the
// leader's own state, so the index in the result is 0.
func (r *reader) confirmLeader(ctx context.Context) (readindex.Confirmed, error) {
	r.group.AwaitTerm(ctx) // a new leader holds reads until it is ready, instead of refusing them
	return r.leaderRounds.Index(ctx)
}

// errBehind is the error of a read for which the state of this node did not catch up in time.
var errBehind = quorate.Errorf(quorate.CodeUnavailable, "the state of this node has not caught up with the leader")

// asUnavailable gives CodeUnavailable to an error that has no code.
func asUnavailable(err error) error {
	if _, ok := errors.AsType[*quorate.Error](err); ok {
		return err
	}
	return quorate.Errorf(quorate.CodeUnavailable, "%v", err)
}

// refresh returns nil once the state of this node has every write that was acknowledged before refresh was called.
//
// It is for work that cannot be forwarded, and waits for one index until ctx ends. If it gave up early, each retry
// would get a newer index, and a follower that is always a little behind would never succeed.
func (r *reader) refresh(ctx context.Context) error { return r.refreshWith(ctx, r.catchUp) }

// refreshWith is refresh with the function that waits for the state to reach an index.
func (r *reader) refreshWith(ctx context.Context, catchUp func(context.Context, uint64) bool) error {
	if err := r.group.CheckState(); err != nil {
		return err
	}
	// The role may change at any moment. That is safe, because either kind of round succeeds only with the
	// confirmation of a majority.
	confirm := r.followerRounds.Index
	if r.group.IsLeader() {
		confirm = r.confirmLeader
	}
	confirmed, err := confirm(ctx)
	if err != nil {
		return err
	}
	// The leader may have acknowledged any write up to the confirmed index, so an older state must not be read.
	if r.machine.Applied().Index() < confirmed.Index && !catchUp(ctx, confirmed.Index) {
		return errBehind
	}
	r.age.confirm(confirmed)
	return r.group.CheckState()
}

// catchUp waits until the state reflects the log up to index, and reports whether it does. A node that closes may get
// no more entries, so from then on catchUp waits only for catchUpMax.
func (r *reader) catchUp(ctx context.Context, index uint64) bool {
	select {
	case <-r.machine.Applied().Reached(index):
		return true
	case <-ctx.Done():
		return false
	case <-r.closing:
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	return r.machine.Applied().Wait(ctx, index) == nil
}

// catchUpBriefly is catchUp for queries. It gives up after catchUpMax, because the leader can answer them instead.
func (r *reader) catchUpBriefly(ctx context.Context, index uint64) bool {
	select {
	case <-r.machine.Applied().Reached(index):
		return true
	case <-time.After(catchUpMax):
	case <-ctx.Done():
	case <-r.closing:
	}
	return false
}

// askLeader is the round of a follower: it asks the leader to confirm itself and to return its applied index. It stops
// waiting for the reply once there may be another leader.
func (r *reader) askLeader(ctx context.Context) (readindex.Answer, error) {
	changed := r.group.Changed() // before Leader, so that no change is missed
	leader := r.group.Leader()
	if leader.ID == "" {
		return readindex.Answer{}, r.noLeader()
	}
	// Read the applied index before the term. All entries up to that index were then committed in that term or an
	// earlier term, so a leader that is confirmed for this request must have them. An index that is read later could
	// include the entries of a newer leader, and a correct answer would seem to be behind.
	applied := r.machine.Applied().Index()
	body, err := r.requestReadIndex(ctx, leader, r.group.DurableTerm(), changed)
	if err != nil {
		return readindex.Answer{}, quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)
	}
	answer, commit, now, err := decodeReadIndex(body)
	if err != nil {
		return readindex.Answer{}, quorate.Errorf(quorate.CodeUnavailable, "decode read-index response: %v", err)
	}
	if answer.Index < applied {
		// Raft rules this out, unless members have lost data that they had acknowledged. The state of this node then
		// has entries that the leader lacks, so FailLeaderBehind stops the node.
		failure := r.group.FailLeaderBehind(answer.Index)
		return readindex.Answer{}, quorate.Errorf(quorate.CodeUnavailable, "%v", failure)
	}
	// Queries hide expired keys by log time, a clock that the leader keeps and followers estimate. The clock refuses
	// a reading from a term that this node does not know yet. By its estimate from an earlier term, keys could expire
	// early, so the read fails as if the state were behind.
	clockUpdated := r.clock.Update(now)
	if !clockUpdated {
		return readindex.Answer{}, errBehind
	}
	if r.machine.Applied().Index() < answer.Index {
		// This node may have the entries without knowing that they are committed. Tell raft now, so that the read
		// does not wait for the leader's next message.
		r.group.AdvanceCommit(leader, commit)
	}
	return answer, nil
}

// requestReadIndex sends the request of askLeader, which is the term of this node as a uvarint.
//
// The leader counts the request as this node's confirmation of that term, which saves a round trip to the voters. So
// the term must have been read after the round began: a term from before could hide a vote for a newer leader, and let
// a deposed leader confirm itself.
func (r *reader) requestReadIndex(ctx context.Context, leader transport.Member, term uint64, changed <-chan struct{}) ([]byte, error) {
	request := binary.AppendUvarint(nil, term)
	return callLeader(ctx, r.port, leader, transport.Control, transport.MethodReadIndexInTerm, request, changed)
}

// serveReadIndexInTerm answers askLeader of a follower, if this node leads. The follower is a witness: a member whose
// request confirms the term that it names.
func (s *server) serveReadIndexInTerm(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	term, size := binary.Uvarint(body)
	if size <= 0 || size != len(body) {
		reply(nil, errors.New("malformed read-index request: want a term"))
		return
	}
	witness := readindex.Witness{Member: string(from.ID), Term: term}
	// A handler must not block its connection. With up to three voters there is usually nothing to wait for, so it
	// first tries with a context that has ended. Any failure is left to a second attempt, on a new goroutine.
	if answer, err := s.readIndexNow(witness); err == nil {
		reply(answer, nil)
		return
	}
	accepted := s.calls.Run(func(context.Context) {
		run, err := s.running()
		if err != nil {
			reply(nil, err)
			return
		}
		// The request has no deadline, and a new leader may never become ready. s.retries ends soon after the node
		// begins to close, so that the request cannot keep the node from closing.
		reply(run.reader.readIndex(s.retries, witness))
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}

// readIndexNow is reader.readIndex that fails instead of waiting.
func (s *server) readIndexNow(witness readindex.Witness) ([]byte, error) {
	if !s.calls.Add() {
		return nil, inflight.Closing()
	}
	defer s.calls.Done()
	run, err := s.running()
	if err != nil {
		return nil, err
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return run.reader.readIndex(ended, witness)
}

// readIndex confirms this node as the leader for the reads of a follower, and returns the encoded reply.
func (r *reader) readIndex(ctx context.Context, witness readindex.Witness) ([]byte, error) {
	r.group.AwaitTerm(ctx)
	if err := r.leaderRounds.ConfirmFor(ctx, witness); err != nil {
		return nil, err
	}
	// ConfirmFor has waited until the state has what was committed when the request arrived.
	answer := readindex.Answer{Index: r.machine.Applied().Index()}
	commit, err := r.group.Commit()
	return encodeReadIndex(answer, commit, r.clock.Reading()), err
}

// encodeReadIndex returns the leader's reply to a follower:
//
//	┌───────────────┬─────────┬──────────────┬────────────────────────┐
//	│ applied index │ term    │ commit index │ log time               │
//	│ uvarint       │ uvarint │ uvarint      │ logtime.Reading.Append │
//	└───────────────┴─────────┴──────────────┴────────────────────────┘
func encodeReadIndex(answer readindex.Answer, commit raftgroup.Commit, now logtime.Reading) []byte {
	body := binary.AppendUvarint(nil, answer.Index)
	body = binary.AppendUvarint(body, commit.Term)
	body = binary.AppendUvarint(body, commit.Index)
	return now.Append(body)
}

func decodeReadIndex(body []byte) (answer readindex.Answer, commit raftgroup.Commit, now logtime.Reading, err error) {
	for _, into := range []*uint64{&answer.Index, &commit.Term, &commit.Index} {
		value, size := binary.Uvarint(body)
		if size <= 0 {
			return answer, commit, now, errors.New("it is truncated")
		}
		*into = value
		body = body[size:]
	}
	now, body, err = logtime.ReadReading(body)
	if err == nil && len(body) > 0 {
		err = fmt.Errorf("it has %d bytes too many", len(body))
	}
	return answer, commit, now, err
}
