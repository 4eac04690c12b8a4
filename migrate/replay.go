package migrate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/args"
)

// An old log entry has calls, which every node ran. Its numbers are little-endian:
//
//	version u8=2 | kind u8 | unix nanoseconds i64 | seed u64 | index u64, hash u64 of the leader's state | calls
//
// The calls have the format of entry.ReadCalls, with the old form of their arguments. An entry of kind 2 has none.
//
// The replay runs each call as the old release did: at the time of its entry, with its old revision and seed. An error
// of an operation is its answer, as it was then. An error that the old release cannot have given ends the migration,
// because the call may have been acknowledged.

const (
	entryVersion, entryHeaderBytes = 2, 34
	// raftCommand is the type of the entries that raft passes on.
	raftCommand = 0
	// expireMin is how many expired keys an entry deletes at most, besides two for each call.
	expireMin = 1 << 10
)

// replayer replays the old log.
type replayer struct {
	*writer
	service *quorate.Service
	state   replayState
	tx      quorate.Tx
	// index, seed and position are those of the running call.
	index, seed uint64
	position    int
	// uncountedBytes is the part of the batch that did not count toward the limit of an entry, and answerBytes the size
	// of the replies to the entry.
	uncountedBytes, answerBytes int
	// oldest is a key of the RepliesByAge space before which there is none; nil if it is not known.
	oldest []byte
}

// replayLog applies the entries that the old state does not reflect.
func replayLog(ctx context.Context, old *source, service *quorate.Service, rows *rowConverter, store *storage.Store) error {
	r := &replayer{writer: newWriter(store), service: service, state: replayState{rows: rows}}
	defer r.release()
	total := old.log.BytesAfter(old.base.index)
	for r.index = old.base.index + 1; r.index <= old.end.index; r.index++ {
		old.progress("replaying the log", total-old.log.BytesAfter(r.index-1), total)
		e, err := old.log.Entry(r.index)
		if err == nil && e.Kind == raftCommand {
			err = r.replayEntry(e.Data)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("replay log entry %d: %w", r.index, err)
		}
	}
	r.meta.Revision = revisionOf(old.end.index+1, 0)
	return r.commit()
}

func (r *replayer) replayEntry(data []byte) error {
	if len(data) < entryHeaderBytes || data[0] != entryVersion {
		return errors.New("it is not in the format of release v0.1.0")
	}
	calls, _, err := entry.ReadCalls(data[entryHeaderBytes:])
	if err != nil {
		return err
	}
	r.meta.Clock.Time = max(r.meta.Clock.Time, logtime.Time(binary.LittleEndian.Uint64(data[2:])))
	r.seed = binary.LittleEndian.Uint64(data[10:])
	r.batch.DeleteExpired(r.meta.Clock.Time, expireMin+2*len(calls))
	r.evict(evictMin + 2*len(calls))
	r.batch.Accept()
	r.uncountedBytes, r.answerBytes = r.batch.Bytes(), 0
	r.state = replayState{DataState: storage.DataState{Batch: r.batch}, rows: r.state.rows}
	for r.position = range calls {
		call := &calls[r.position]
		if call.ID != "" {
			err = r.once(call)
		} else {
			_, err = r.run(call)
		}
		if err = errors.Join(err, r.batch.Err()); err != nil {
			return fmt.Errorf("call %.64s: %w", call.Name, err)
		}
		r.batch.Accept()
	}
	return r.commit()
}

// result is what became of a call.
type result struct {
	quorate.Reply
	writes bool
	// refused is true if the entry was full, and the call did not run.
	refused bool
}

// run runs a call whose arguments have their old form. If the call fails, the batch keeps nothing of it.
func (r *replayer) run(old *quorate.Call) (result, error) {
	op, call, err := r.prepare(old)
	if err != nil {
		return result{}, fmt.Errorf("release v0.1.0 has accepted it, but this program does not: %w; migrate with the operations that the log was written with", err)
	}
	// The reply has the index, as it had then.
	res := result{Reply: quorate.Reply{Revision: r.index}, writes: op.Writes()}
	if res.refused, err = r.entryFull(res.writes); res.refused || err != nil {
		return res, err
	}
	at := core.ApplyContext{Revision: revisionOf(r.index, r.position), Time: r.meta.Clock.Time, NextExpiry: r.batch.ExpiryStats().NextExpiry, Replay: true}
	r.state.revision = at.Revision
	bridge.ResetTx(&r.tx, r.service, &r.state, at)
	res.Value, res.Err = op.Run(bridge.Handle(&r.tx.View), bridge.Raw(&call).Args)
	if r.state.err != nil {
		return res, r.state.err
	}
	if res.writes && r.state.visits >= visitsMax-visitsSlack {
		return res, errUndecided
	}
	if err := entry.Check(res.Reply); err != nil {
		res.Value, res.Err = quorate.Value{}, quorate.Errorf(quorate.CodeFailed, "the result of %s cannot be encoded: %v", op.Name(), err)
	}
	r.answerBytes += answerBytesMin + res.Value.Size()
	if failed, ok := errors.AsType[*quorate.Error](res.Err); ok {
		r.answerBytes += len(failed.Message) + failed.Value.Size()
	}
	if res.Err != nil {
		r.batch.Rollback()
	}
	return res, nil
}

// prepare returns an old call in today's form, and the operation that replays it.
func (r *replayer) prepare(old *quorate.Call) (*core.Operation, quorate.Call, error) {
	call := bridge.NewCall(old.Name, nil)
	op, ok := bridge.Lookup(r.service, &call)
	if !ok {
		return nil, call, fmt.Errorf("service %s has no such operation", r.service.Name())
	}
	list, err := args.FromV010(bridge.Operation(op).Signature().Codec, bridge.Raw(old).Args)
	if err != nil {
		return nil, call, core.ArgsError(err)
	}
	bridge.Raw(&call).Args = list
	if err := r.checkArgs(op, call); err != nil {
		return nil, call, err
	}
	return bridge.Operation(op).Replayed(r.index, r.seed+uint64(r.position)), call, nil
}

// checkArgs returns an error if today's operation would refuse arguments while it runs. It does not validate a call:
// that was done before the call entered the log. But a transaction validates its calls again.
func (r *replayer) checkArgs(op *quorate.Operation, call quorate.Call) error {
	list := bridge.Raw(&call).Args
	if op.Name() != args.TxnName {
		bridge.Bind(op, &call)
		if bridge.Operation(op).Signature().Newer(list) || call.Args() == nil {
			return fmt.Errorf("its arguments are not %s", bridge.Operation(op).Signature().Usage())
		}
		return nil
	}
	txn, err := args.DecodeTxn(list)
	calls := append(txn.Then, txn.Else...)
	for _, condition := range txn.If {
		calls = append(calls, condition.Call)
	}
	for i := 0; err == nil && i < len(calls); i++ {
		_, err = bridge.Check(r.service, bridge.NewCall(calls[i].Name, calls[i].Args))
	}
	return err
}

// The old release refused the remaining calls of an entry once it had reached one of these limits. Today's rows and
// scans differ slightly, so each count has a slack.
const (
	entryBytesMax, writeSlack                   = 32 << 20, 160 // for each write or call
	answerBytesMax, answerSlack, answerBytesMin = 80 << 20, 256, 96
	visitsMax, visitsSlack                      = 1_000_000, 10_000 // keys that scans have shown
)

// errUndecided is the error of a command that came too close to a limit of its entry.
var errUndecided = errors.New("its entry is at a limit of release v0.1.0, so it is not known whether the call took effect; " +
	"start that release with --snapshot-entries 1, write until the file snapshot changes, stop it, and migrate again")

// entryFull reports whether the old release has refused the next call because its entry was full.
func (r *replayer) entryFull(writes bool) (bool, error) {
	limits := []struct{ count, slack, most int }{
		{r.answerBytes, answerSlack * r.position, answerBytesMax},
		{r.state.visits, visitsSlack, visitsMax},
		{r.batch.Bytes() - r.uncountedBytes, writeSlack * (r.state.writes + r.position), entryBytesMax},
	}
	if !writes {
		limits = limits[:2]
	}
	var err error
	for _, l := range limits {
		if l.count-l.slack >= l.most {
			return true, nil
		}
		if writes && l.count+l.slack >= l.most && l.count > l.most/2 {
			err = errUndecided
		}
	}
	return false, err
}
