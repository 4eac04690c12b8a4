package integrity

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// One slice is compared in two rounds, so that all members look at one index although writes continue:
//
//	prepare  each member begins to keep its state after each entry, and replies with its current index
//	digest   each member waits for the highest of those indexes, and replies with the digest of the slice there
//
// Afterwards the asking member reports to those that differ, and at the end of a whole comparison to all.

var (
	prepareMethod = method[uint64, uint64]{transport.MethodPrepare, (*Monitor).prepare}
	digestMethod  = method[digestRequest, digest]{transport.MethodDigest, (*Monitor).digest}
	reportMethod  = method[report, struct{}]{transport.MethodReport, (*Monitor).takeReport}
)

const (
	// prepareTimeouts and digestTimeouts bound the two rounds, in election timeouts.
	prepareTimeouts = 2
	digestTimeouts  = 10
	// recordingsMax bounds the slices that a node is asked for at a time: each of nine members may ask regularly, on
	// demand, and for a doubt, and each of 32 observers for a doubt.
	recordingsMax = 9*3 + 32
	// sliceBytesMax bounds a slice, which takes a fraction of a second then.
	sliceBytesMax = 32 << 20
)

// slice names consecutive records; see storage.View.Digest.
type slice struct {
	From  []byte `json:"from,omitempty"`
	Bytes int    `json:"bytes"`
}

type digestRequest struct {
	// Token is the request of the round before.
	Token uint64 `json:"token"`
	Index uint64 `json:"index"`
	Slice slice  `json:"slice"`
	// Progress is set for the regular comparison, so that the next leader can continue it.
	Progress *Comparison `json:"progress,omitempty"`
}

// digest is a storage.Digest, and the position of its state.
type digest struct {
	First    []byte `json:"first,omitempty"`
	Next     []byte `json:"next,omitempty"`
	Hash     uint64 `json:"hash"`
	Bytes    int    `json:"bytes"`
	Revision uint64 `json:"revision"`
	Chain    uint64 `json:"chain"`
	// Took is how long the member has worked for it.
	Took time.Duration `json:"took_ns"`
	standing
}

func (d digest) equal(other digest) bool {
	return d.Hash == other.Hash && d.Revision == other.Revision && d.Chain == other.Chain &&
		bytes.Equal(d.First, other.First) && bytes.Equal(d.Next, other.Next)
}

// report is one of four things.
type report struct {
	// Differs is a slice in which the receiver differs from a majority.
	Differs *slice `json:"differs,omitempty"`
	// Result is a complete comparison.
	Result *Comparison `json:"result,omitempty"`
	// Dispute is a difference without a majority, and Choice the end of all disputes.
	Dispute *Difference `json:"dispute,omitempty"`
	Choice  *choice     `json:"choice,omitempty"`
}

// recorder keeps the recordings between the two rounds.
type recorder struct {
	mu     sync.Mutex
	closed bool
	open   map[recordingKey]recording
}

type recordingKey struct {
	from  transport.NodeID
	token uint64
}

type recording struct {
	*statemachine.Recording
	expiry *time.Timer
}

// prepare begins a recording, which ends by itself if the second round does not come.
func (m *Monitor) prepare(_ context.Context, from transport.NodeID, token uint64) (index uint64, err error) {
	if err := m.parts.Machine.Store().Damage(); errors.Is(err, storage.ErrDamaged) {
		return 0, err
	}
	rec, key := &m.recorder, recordingKey{from, token}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if _, repeated := rec.open[key]; repeated || rec.closed || len(rec.open) >= recordingsMax {
		return 0, errors.New("this member takes part in too many comparisons")
	}
	if rec.open == nil {
		rec.open = make(map[recordingKey]recording)
	}
	r := recording{Recording: m.parts.Machine.Record()}
	r.expiry = time.AfterFunc(2*prepareTimeouts*m.parts.ElectionTimeout, func() {
		if r := rec.take(key); r != nil {
			r.Close()
		}
	})
	rec.open[key] = r
	return r.First, nil
}

// take returns a recording, which the caller must close; nil if it has ended.
func (rec *recorder) take(key recordingKey) *statemachine.Recording {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r, ok := rec.open[key]
	if ok {
		r.expiry.Stop()
		delete(rec.open, key)
	}
	return r.Recording
}

func (rec *recorder) close() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for _, r := range rec.open {
		r.expiry.Stop()
		r.Close()
	}
	rec.open, rec.closed = nil, true
}

func (m *Monitor) digest(ctx context.Context, from transport.NodeID, request digestRequest) (digest, error) {
	if progress := request.Progress; progress != nil {
		m.config.Journal.Change(func(r *Record) { r.Comparing = progress })
		m.start(func() { m.config.Journal.update(progressInterval, func(*Record) {}) })
	}
	r := m.recorder.take(recordingKey{from, request.Token})
	if r == nil {
		return digest{}, errors.New("the request has come too late")
	}
	defer r.Close()
	ctx, cancel := context.WithTimeout(ctx, digestTimeouts*m.parts.ElectionTimeout/2)
	defer cancel()
	view, err := r.At(ctx, request.Index)
	if err != nil {
		return digest{}, err
	}
	began := time.Now()
	d, err := view.Digest(request.Slice.From, min(request.Slice.Bytes, sliceBytesMax))
	if errors.Is(err, storage.ErrDamaged) {
		m.Wake()
	}
	if err != nil {
		return digest{}, err
	}
	meta := view.Meta()
	return digest{
		First: d.First, Next: d.Next, Hash: d.Hash, Bytes: d.Bytes, Revision: meta.Revision, Chain: meta.Chain, Took: time.Since(began),
		standing: m.standing(), // after the view, so that a new copy never has the standing of the old state
	}, nil
}

func (m *Monitor) takeReport(_ context.Context, _ transport.NodeID, r report) (struct{}, error) {
	if r.Differs != nil {
		// Rows may have been added since, and the slice must still reach the same record.
		m.addHint(hint{slice: slice{r.Differs.From, 2 * min(r.Differs.Bytes, sliceBytesMax)}})
	}
	if r.Result != nil && len(r.Result.Differences) <= differencesMax {
		result := new(*r.Result) // this node may be sending the same report
		result.Ended = m.now()
		generation := m.parts.Snapshots.Generation()
		m.config.Journal.update(0, func(record *Record) { record.addComparison(result, m.parts.Self, generation) })
	}
	if r.Dispute != nil {
		m.takeDispute(*r.Dispute)
	}
	if r.Choice != nil {
		m.takeChoice(*r.Choice)
	}
	return struct{}{}, nil
}
