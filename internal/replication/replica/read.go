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
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/readindex"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage/wal"
)

// catchUpMax is how long a read waits until the state of this node has caught up with the leader's,
// before it is forwarded to the leader. A follower that keeps up needs less than a disk sync.
const catchUpMax = 250 * time.Millisecond

// reader executes queries on the state of this node.
type reader struct {
	group   *raftgroup.Group
	machine *statemachine.Machine
	wal     *wal.Log
	clock   *clocksync.Clock
	port    *transport.Transport
	// noLeader is Members.noLeader.
	noLeader func() *quorate.Error
	slow     *slowLog
	// closing is closed when the replica begins to close.
	closing <-chan struct{}

	leaderRounds   *readindex.Coalescer // used while this node leads; asks the voters
	followerRounds *readindex.Coalescer // used while it does not; asks the leader
	age            stateAge
	// acknowledged is the newest revision of a write that the leader has answered through this node.
	acknowledged watermark.Mark
	// legacy is a leader that does not serve MethodReadIndexInTerm.
	legacy legacyLeader
}

// start creates the coalescers, which report the duration of each round.
func (r *reader) start(rounds *stats.Durations) {
	r.leaderRounds, r.followerRounds = readindex.New(r.group), readindex.ForFollower(r.askLeader)
	r.leaderRounds.Rounds, r.followerRounds.Rounds = rounds, rounds
}

func (r *reader) close() {
	r.followerRounds.Close()
	r.leaderRounds.Close()
}

// read executes queries as soon as the state of this node is recent enough. It returns errBehind if
// that takes too long, or if the node closes: one that was removed gets no more entries.
func (r *reader) read(ctx context.Context, calls []quorate.Call) ([]quorate.Reply, error) {
	began := time.Now()
	if err := r.refreshWith(ctx, r.catchUpBriefly); err != nil {
		return nil, asUnavailable(err)
	}
	replies := r.executeQueries(ctx, calls, began)
	if err := r.group.CheckState(); err != nil { // an entry that the read has waited for may not have fit
		return nil, err
	}
	return replies, nil
}

// executeQueries executes queries on the state as it is. They have waited since they began.
func (r *reader) executeQueries(ctx context.Context, calls []quorate.Call, began time.Time) []quorate.Reply {
	ready := time.Now()
	replies := r.machine.Read(calls, r.clock.Reading().Time)
	r.slow.queries(calls, time.Since(began), time.Since(ready))
	return replies
}

// readOnLeader executes queries of another node once this node is confirmed as the leader.
func (r *reader) readOnLeader(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	began := time.Now()
	if _, err := r.confirmLeader(ctx); err != nil {
		return refuse(len(calls), err)
	}
	return r.executeQueries(ctx, calls, began)
}

// confirmLeader returns once this node is confirmed as the leader.
func (r *reader) confirmLeader(ctx context.Context) (readindex.Confirmed, error) {
	r.group.AwaitTerm(ctx)
	return r.leaderRounds.Index(ctx)
}

// errBehind is the error of a read for which the state of this node did not catch up in time.
var errBehind = quorate.Errorf(quorate.CodeUnavailable, "the state of this node has not caught up with the leader")

func asUnavailable(err error) error {
	if _, ok := errors.AsType[*quorate.Error](err); ok {
		return err
	}
	return quorate.Errorf(quorate.CodeUnavailable, "%v", err)
}

// refresh returns nil once the state of this node reflects everything that was acknowledged before
// refresh was called. It keeps waiting for one index: with a new index for each attempt, a follower that is
// always behind would never succeed.
func (r *reader) refresh(ctx context.Context) error { return r.refreshWith(ctx, r.catchUp) }

// refreshWith is refresh with a function that waits for the state to reach an index.
func (r *reader) refreshWith(ctx context.Context, catchUp func(context.Context, uint64) bool) error {
	if err := r.group.CheckState(); err != nil {
		return err
	}
	confirm := r.followerRounds.Index
	if r.group.IsLeader() {
		confirm = r.confirmLeader
	}
	confirmed, err := confirm(ctx)
	if err != nil {
		return err
	}
	if r.machine.Applied().Index() < confirmed.Index && !catchUp(ctx, confirmed.Index) {
		return errBehind
	}
	r.age.confirm(confirmed)
	return r.group.CheckState()
}

// catchUp waits until the state reflects the log up to index, and reports whether it does. A node that closes may get
// no more entries, and then waits only for catchUpMax.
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

// catchUpBriefly is catchUp for queries, which the leader can answer instead.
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

// askLeader asks the leader, which confirms itself first, for its applied index. It does not wait
// for the reply once there may be another leader.
func (r *reader) askLeader(ctx context.Context) (readindex.Answer, error) {
	changed := r.group.Changed()
	leader := r.group.Leader()
	if leader.ID == "" {
		return readindex.Answer{}, r.noLeader()
	}
	// The index before the term: a leader of that term then has all that the index stands for.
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
		return readindex.Answer{}, quorate.Errorf(quorate.CodeUnavailable, "%v", r.group.FailLeaderBehind(answer.Index))
	}
	if !r.clock.Update(now) {
		// By what this node knows of an earlier term, keys could expire early.
		return readindex.Answer{}, errBehind
	}
	if r.machine.Applied().Index() < answer.Index {
		r.group.AdvanceCommit(leader, commit)
	}
	return answer, nil
}

// requestReadIndex sends the request of askLeader: the term of this node, as a uvarint. The term must have been read
// after the round began. A leader of an older release gets a request without the term, and always asks the voters.
func (r *reader) requestReadIndex(ctx context.Context, leader transport.Member, term uint64, changed <-chan struct{}) ([]byte, error) {
	if !r.legacy.is(leaderTerm{leader.ID, term}) {
		body, err := callLeader(ctx, r.port, leader, transport.Control, transport.MethodReadIndexInTerm, binary.AppendUvarint(nil, term), changed)
		if !transport.IsNotServed(err, transport.Control, transport.MethodReadIndexInTerm) {
			return body, err
		}
		r.legacy.Store(&leaderTerm{leader.ID, term})
	}
	return callLeader(ctx, r.port, leader, transport.Control, transport.MethodReadIndex, nil, changed)
}

// serveReadIndexInTerm answers askLeader of a follower, if this node leads.
func (s *server) serveReadIndexInTerm(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	term, size := binary.Uvarint(body)
	if size <= 0 || size != len(body) {
		reply(nil, errors.New("malformed read-index request: want a term"))
		return
	}
	s.answerReadIndex(readindex.Witness{Member: string(from.ID), Term: term}, reply)
}

// answerReadIndex replies to a follower from another goroutine.
func (s *server) answerReadIndex(witness readindex.Witness, reply func([]byte, error)) {
	accepted := s.calls.Run(func(context.Context) {
		if run, err := s.running(); err == nil {
			// The request has no deadline. A leader that cannot open its term must still be able to close.
			reply(run.reader.readIndex(s.retries, witness))
		} else {
			reply(nil, err)
		}
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}

// readIndex returns the applied index of this node, after it was confirmed as the leader for the reads of a follower.
func (r *reader) readIndex(ctx context.Context, witness readindex.Witness) ([]byte, error) {
	r.group.AwaitTerm(ctx)
	if err := r.leaderRounds.ConfirmFor(ctx, witness); err != nil {
		return nil, err
	}
	answer := readindex.Answer{Index: r.machine.Applied().Index()}
	commit, err := r.group.Commit()
	return encodeReadIndex(answer, commit, r.clock.Reading()), err
}

// The reply to a follower is three uvarints, the applied index of the leader and its commit index
// with the term, then the leader's reading of log time.
func encodeReadIndex(answer readindex.Answer, commit raftgroup.Commit, now logtime.Reading) []byte {
	body := binary.AppendUvarint(nil, answer.Index)
	body = binary.AppendUvarint(body, commit.Term)
	return now.Append(binary.AppendUvarint(body, commit.Index))
}

func decodeReadIndex(body []byte) (answer readindex.Answer, commit raftgroup.Commit, now logtime.Reading, err error) {
	for _, into := range []*uint64{&answer.Index, &commit.Term, &commit.Index} {
		value, size := binary.Uvarint(body)
		if size <= 0 {
			return answer, commit, now, errors.New("it is truncated")
		}
		*into, body = value, body[size:]
	}
	now, body, err = logtime.ReadReading(body)
	if err == nil && len(body) > 0 {
		err = fmt.Errorf("it has %d bytes too many", len(body))
	}
	return answer, commit, now, err
}
