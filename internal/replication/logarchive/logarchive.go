// Package logarchive reads the committed log for backups, from this node or from the members that still have it.
//
// Most of its tests need whole nodes:
//
//	go test ./node -run 'ArchiveLog|ArchivedLog'
//	go test ./backup
package logarchive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
)

// A member that got its state from a snapshot lacks the log before that snapshot, and reads it from other
// members, one piece after the other. The request of MethodLog is:
//
//	┌───────────┬──────────┐
//	│ first u64 │ last u64 │   little-endian
//	└───────────┴──────────┘
//
// The reply is an archived log (see package entry) that begins at first and ends at last or earlier. A member
// sends only entries that it has applied, and replies with an error if it cannot send the first one.

const (
	logRequestBytes = 16
	// logPieceBytes is the size at which a reply ends. Forwarded calls share its connection, and wait 4 ms for it
	// at 1 Gbit/s.
	logPieceBytes = 512 << 10
	// logPieceTimeout bounds a request while no bytes advance. A member whose disk hangs keeps its connection alive.
	logPieceTimeout = 10 * time.Second
	// logApplyWait is how long a member waits until it has applied the requested entries.
	logApplyWait = time.Second
)

// A piece that ends with the largest entry must fit one frame, with 1 KiB for the header of its record.
const _ = uint(transport.LogBytesMax - logPieceBytes - entry.BytesMax - 1<<10)

// errNoSource may be temporary: a member that is silent now may have the entry.
var errNoSource = errors.New("no member that answers has the entry in its log")

// Reader reads the committed log of a group.
type Reader struct {
	Self  transport.NodeID
	Port  *transport.Transport
	Group *raftgroup.Group
	WAL   *wal.Log
}

// Archive writes the committed entries from first to last to w, as an archived log. It reads entries that
// the log of this node lacks from other members.
func (r *Reader) Archive(ctx context.Context, w io.Writer, first, last uint64) error {
	others := logSources{port: r.Port}
	var observers []transport.Member
	for _, m := range r.Group.Members() {
		switch {
		case m.ID == r.Self:
		case m.Observer:
			observers = append(observers, m.Member)
		default:
			others.members = append(others.members, m.Member)
		}
	}
	others.members = append(others.members, observers...) // last, because they may be gone or far away
	var records []byte
	for index := first; index <= last; index++ {
		e, err := r.Group.CommittedEntry(ctx, index)
		if err == nil {
			records = entry.Archived(e).Append(records[:0])
		} else if errors.Is(err, wal.ErrNotFound) || errors.Is(err, wal.ErrCorrupt) {
			missing := last
			if own := r.WAL.FirstIndex(); own > index {
				missing = min(last, own-1)
			}
			records, e.Index, err = others.read(ctx, index, missing)
		}
		if err != nil {
			return fmt.Errorf("read log entry %d: %w", index, err)
		}
		if _, err := w.Write(records); err != nil {
			return err
		}
		index = e.Index
	}
	return nil
}

// logSources reads log entries from other members.
type logSources struct {
	port *transport.Transport
	// members begins with the member that sent the previous piece, so that a silent one delays only the first.
	members []transport.Member
}

// read returns the records from first to end, which is at most last, from the first member that sends them.
func (s *logSources) read(ctx context.Context, first, last uint64) (records []byte, end uint64, err error) {
	request := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, first), last)
	var reasons []string
	for i, m := range s.members {
		records, err = s.ask(ctx, m, request)
		if err == nil {
			end, err = checkLogPiece(records, first, last)
		}
		if err == nil {
			s.members = slices.Concat(s.members[i:], s.members[:i])
			return records, end, nil
		}
		if ctx.Err() != nil {
			return nil, 0, ctx.Err()
		}
		if errors.Is(err, transport.ErrClosed) {
			return nil, 0, inflight.Closing()
		}
		if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
			err = errors.New(remote.Text)
		}
		reasons = append(reasons, fmt.Sprintf("%s: %v", m.Addr, err))
	}
	if len(reasons) == 0 {
		return nil, 0, errNoSource
	}
	return nil, 0, fmt.Errorf("%w (%s)", errNoSource, strings.Join(reasons, "; "))
}

// ask sends a request to one member, with a deadline that progress extends.
func (s *logSources) ask(ctx context.Context, m transport.Member, request []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		defer cancel()
		for left := logPieceTimeout; left > 0 && backoff.Sleep(ctx, left); {
			left = time.Until(s.port.LastProgress(m, transport.Calls).Add(logPieceTimeout))
		}
	})
	records, err := s.port.Call(ctx, m, transport.Calls, transport.MethodLog, request)
	if errors.Is(err, context.Canceled) {
		err = fmt.Errorf("no progress for %v", logPieceTimeout)
	}
	return records, err
}

// checkLogPiece returns the index of the last record in a reply, or an error unless the reply consists of
// whole, consecutive records from first to at most last.
func checkLogPiece(records []byte, first, last uint64) (end uint64, err error) {
	r, term := bytes.NewReader(records), uint64(0)
	for next := first; ; next++ {
		e, err := entry.ReadArchived(r)
		switch {
		case err == io.EOF && next > first:
			return next - 1, nil
		case err != nil:
			return 0, fmt.Errorf("invalid reply: %w", err)
		case e.Index != next || e.Index > last || e.Term < term:
			return 0, fmt.Errorf("invalid reply: entry %d of term %d is out of order", e.Index, e.Term)
		}
		term = e.Term
	}
}

// Serve registers the handler that sends a piece of the committed log to another member. reader returns an error until the
// node is in a cluster.
func Serve(port *transport.Transport, calls *inflight.Calls, reader func() (*Reader, error)) {
	port.Handle(transport.Calls, transport.MethodLog, func(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
		if len(body) != logRequestBytes {
			reply(nil, fmt.Errorf("a request for log entries has %d bytes, not %d", len(body), logRequestBytes))
			return
		}
		r, err := reader()
		if err != nil {
			reply(nil, err)
			return
		}
		first, last := binary.LittleEndian.Uint64(body), binary.LittleEndian.Uint64(body[8:])
		if !calls.RunUntilClosing(func(ctx context.Context) { reply(r.logPiece(ctx, first, last)) }) {
			reply(nil, inflight.Closing())
		}
	})
}

// logPiece returns the reply of MethodLog.
func (r *Reader) logPiece(ctx context.Context, first, last uint64) (records []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, logApplyWait)
	defer cancel()
	for index := first; index <= last && len(records) < logPieceBytes; index++ {
		e, err := r.Group.CommittedEntry(ctx, index)
		switch {
		case err == nil:
			records = entry.Archived(e).Append(records)
		case len(records) > 0:
			return records, nil
		case ctx.Err() != nil:
			return nil, errors.New("it has not applied the entry yet")
		default:
			return nil, err
		}
	}
	return records, nil
}
