// Package spacegate keeps a follower from storing appends and snapshots that its disk cannot hold. Package diskspace
// measures the disk and sets the allowance. Package raftgroup passes each append and snapshot through the gate, and
// makes the leader wait for a member that has refused one.
package spacegate

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A member without room on its disk refuses appends and snapshots before raft sees them. It still votes and answers
// heartbeats. Its leader then asks it regularly what it can take, and sends nothing meanwhile (raftgroup/space_wait.go).

// snapshotRetry is when a snapshot that brought no room is tried again although nothing seems to have changed.
// The size of a snapshot is only an estimate.
const snapshotRetry = 15 * time.Minute

// ErrNoSpace refuses an append or a snapshot.
var ErrNoSpace error = &transport.CodedError{Code: transport.CodeNoSpace, Text: noSpaceText}

// Mixed(v0.7.0): that release sends no code, and recognizes the refusal by this text.
const noSpaceText = "the disk of this node has no room"

// IsRefusal reports whether another member has answered with ErrNoSpace.
func IsRefusal(err error) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return ok && (remote.Code == transport.CodeNoSpace || remote.Text == noSpaceText)
}

// Allowance is what the disk of this node can take, as of one measurement.
type Allowance struct {
	// Aside is true if the node is to store no entries, because the others do without it.
	Aside bool
	// Share and Disk bound the bytes of entries that were committed without this node. One append may exceed Share,
	// and none Disk. Other entries are limited by the leader, which may be waiting for this node.
	Share, Disk int64
	// Keep is how much of the disk a snapshot must leave free, and Spare how much more it is expected to leave.
	Keep, Spare int64
	// Step is the least gain of Spare for which a snapshot is tried again.
	Step int64
	// Shrinks is true if a snapshot would give the node room, because data was deleted.
	Shrinks bool
}

// Gate admits what the leader sends to this node. It admits everything until Set is called, and if it is nil.
type Gate struct {
	// Changed is called when Set should be called soon. It must not block.
	Changed func()

	// mu guards the fields below.
	mu      sync.Mutex
	limited bool
	// left is the last allowance, less what was stored since.
	left Allowance
	// refusedBytes is the size of an append that does not fit; 0 if there is none. refusedSnapshot is true if a
	// snapshot does not fit.
	refusedBytes    int64
	refusedSnapshot bool
	// overflowed is true if the last snapshot has filled the disk, although it was expected to fit.
	overflowed bool
	// lastIndex is the end of the log at the previous append.
	lastIndex uint64
	// received is true from the end of a snapshot until the next Set, which then sets the other two: before
	// retryAt, another snapshot needs more than retrySpare.
	received   bool
	retrySpare int64
	retryAt    time.Time
}

// Set replaces the allowance, and reports whether the node lacks room for what it needs next.
func (r *Gate) Set(a Allowance) (full bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.limited = true
	r.left = a
	if r.received {
		r.received = false
		r.retrySpare = a.Spare + a.Step
		r.retryAt = time.Now().Add(snapshotRetry)
	}
	if r.fitsEntries(r.refusedBytes) {
		r.refusedBytes = 0
	}
	// A snapshot that was refused only because it came too soon after another one shows no lack of room.
	if r.fitsSnapshot() || (a.Spare > 0 && !r.overflowed) {
		r.refusedSnapshot = false
	}
	if !r.full() {
		r.retryAt = time.Time{}
	}
	return r.full()
}

// The caller of these three methods holds mu.

func (r *Gate) full() bool { return r.left.Aside || r.refusedBytes > 0 || r.refusedSnapshot }

func (r *Gate) fitsEntries(bytes int64) bool { return r.left.Share > 0 && r.left.Disk >= bytes }

func (r *Gate) fitsSnapshot() bool {
	return r.left.Spare > 0 && !r.received && (r.left.Spare > r.retrySpare || !time.Now().Before(r.retryAt))
}

// AdmitAppend returns an error if an encoded append must not be stored in a log that ends at lastIndex.
func (r *Gate) AdmitAppend(body []byte, lastIndex uint64) error {
	if r == nil {
		return nil
	}
	// The fields before the entries; see wire.DecodeAppend, which also refuses a malformed body.
	d := wire.Decode(body)
	bytes := int64(len(body))
	d.U64() // the term
	previous := d.U64()
	d.U64() // the term of the previous entry
	commit := d.U64()
	d.U64() // the leader's last index
	count := d.Uvarint()
	r.mu.Lock()
	defer r.mu.Unlock()
	if lastIndex != r.lastIndex { // a leader has the entries after all
		r.lastIndex = lastIndex
		r.refusedSnapshot = false
	}
	switch {
	case r.left.Aside:
		return ErrNoSpace
	case !r.limited || count == 0:
		return nil
	case previous < commit && !r.fitsEntries(bytes):
		r.refusedBytes = bytes
		r.Changed()
		return ErrNoSpace
	}
	r.left.Share -= bytes
	r.left.Disk -= bytes
	return nil
}

// ReceiveSnapshot runs install, unless the snapshot is not expected to fit. The reader that install gets fails before
// the disk of the store is full.
func (r *Gate) ReceiveSnapshot(store *snapshots.Store, body io.Reader, install func(io.Reader) ([]byte, error)) ([]byte, error) {
	if r == nil {
		return install(body)
	}
	keep, err := r.admitSnapshot()
	if err != nil {
		return nil, err
	}
	answer, err := install(&boundedBody{from: body, store: store, keep: keep})
	full := errors.Is(err, ErrNoSpace)
	if err != nil && !full {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received = r.limited
	r.overflowed = full
	r.refusedSnapshot = full
	r.refusedBytes = 0
	r.Changed()
	if full {
		return nil, ErrNoSpace // Mixed(v0.7.0): its leader compares the whole text, so nothing may wrap the error
	}
	return answer, nil
}

// admitSnapshot returns Allowance.Keep, or an error.
func (r *Gate) admitSnapshot() (keep int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.limited:
	case r.left.Aside && !r.left.Shrinks:
		return 0, ErrNoSpace
	case !r.fitsSnapshot():
		r.refusedSnapshot = true
		r.Changed()
		return 0, ErrNoSpace
	}
	return r.left.Keep, nil
}

// Bound returns a reader of a snapshot that fails with ErrNoSpace before the disk of the store is full.
func (r *Gate) Bound(store *snapshots.Store, body io.Reader) io.Reader {
	return &boundedBody{from: body, store: store, keep: r.kept()}
}

// kept returns Allowance.Keep.
func (r *Gate) kept() int64 {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.left.Keep
}

// Demand returns whether the node lacks room, and whether it then asks for a snapshot.
func (r *Gate) Demand() (full, snapshot bool) {
	if r == nil {
		return false, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.full(), r.full() && r.left.Shrinks && r.fitsSnapshot()
}

// boundedBody is a snapshot that ends with ErrNoSpace once less than keep bytes of a disk are free.
type boundedBody struct {
	from  io.Reader
	store *snapshots.Store
	keep  int64
	// full stays set: raft reads the rest of a snapshot after it has removed what it has received.
	full bool
}

// Read implements io.Reader.
func (b *boundedBody) Read(p []byte) (int, error) {
	if !b.full {
		usage, err := b.store.DiskUsage()
		b.full = err == nil && int64(usage.AvailBytes) < b.keep
	}
	if b.full {
		return 0, ErrNoSpace
	}
	return b.from.Read(p)
}
