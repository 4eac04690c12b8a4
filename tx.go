package quorate

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/engine"
)

// Reader is a *View or a *Tx.
type Reader interface{ view() *View }

// View is a snapshot of the state. Use it only in the function and the goroutine that received it.
type View struct {
	state   engine.ReadState
	at      engine.ApplyContext
	service *Service
	// lastTable is the last table that the service was found to list.
	lastTable *tableInfo
	// err is the first failure of a table. It fails the operation even if that recovers from
	// the panic.
	err error
	// block is the unused part of the newest block of memory for alloc, which had blockBytes.
	block      []byte
	blockBytes int
	// readKey is memory for the key of getEncoded.
	readKey []byte
	// replay is nil unless the operation is replayed from a log of release v0.1.0.
	replay *replay
	// migrates repeats that of the service, so that other services pay one comparison for migrations.
	migrates bool
}

// reset makes v, which may be zero, the view of another query. It keeps its memory.
func (v *View) reset(s *Service, state engine.ReadState, at engine.ApplyContext) {
	listed := v.lastTable
	if s != v.service {
		listed = nil
	}
	*v = View{state: state, at: at, service: s, lastTable: listed, block: v.block, blockBytes: v.blockBytes, readKey: v.readKey, migrates: s != nil && s.migrates}
}

func (v *View) view() *View { return v }

// Caller returns the user for whom the operation runs, or "". See WithCaller.
func (v *View) Caller() string {
	v.at.ReadCaller = true
	return v.at.Caller
}

// Now returns the clock of the cluster, by which rows expire. From one command to the next it never
// goes back, even if the leader changes or its clock is set. In a query it is approximate.
func (v *View) Now() time.Time { return max(v.at.Clock, v.at.Time).Date(v.at.Offset) }

// Revision returns the number of the last transaction in the snapshot. Each transaction increases
// it.
func (v *View) Revision() uint64 { return v.at.Revision }

// blockBytesMax is the largest block of memory for alloc. All of it stays in memory as long as one
// slice in it does.
const blockBytesMax = 2 << 10

// alloc returns an empty slice with room for a key or value of size bytes. It is cheaper than make,
// because several share one block of memory.
func (v *View) alloc(size int) []byte {
	if size > len(v.block) {
		if size > blockBytesMax/8 {
			return make([]byte, 0, size)
		}
		// Twice as large each time: many views need only one key.
		v.blockBytes = min(max(2*v.blockBytes, size), blockBytesMax)
		v.block = make([]byte, v.blockBytes)
	}
	room := v.block[:0:size]
	v.block = v.block[size:]
	return room
}

// get returns the value under a key of the state. It must not be modified.
func (v *View) get(key []byte) (value []byte, found bool) {
	value, found = v.state.Get(key)
	if found && v.expired(key) {
		return nil, false
	}
	return value, found
}

// expiry returns when a key of the state expires. It is the zero time if it never does or does not
// exist.
func (v *View) expiry(key []byte) time.Time {
	expires := v.state.Expiry(key)
	if expires <= v.at.Time { // also if there is none
		return time.Time{}
	}
	return expires.Date(v.at.Offset)
}

// expired reports whether a key has expired: log time has reached its expiry. The state machine
// deletes expired keys, a part with each entry; until then they must not be visible. This depends
// on no clock: a key that was expired for one reader must be expired for every later leader.
func (v *View) expired(key []byte) bool {
	if v.at.NextExpiry == 0 || v.at.Time < v.at.NextExpiry {
		return false
	}
	end := v.state.Expiry(key)
	return end != 0 && end <= v.at.Time
}

// unexpired yields the rows of a scan that have not expired.
func (v *View) unexpired(scan iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range scan {
			if !v.expired(key) && !yield(key, value) {
				return
			}
		}
	}
}

// Tx is a View that can write. It sees its own writes, which are committed atomically. If a method
// of a table fails, such as Put with a row over the limit, the transaction ends with that error.
type Tx struct {
	View
	state        engine.State
	resultBytes  int // bytes of what the calls of a TXN came to
	writtenBytes int
	squasher     squasher
	depth        int        // of nested calls; see descend
	rand         *rand.Rand // nil until Rand is called
}

// reset makes t, which may be zero, the transaction of another command. It keeps its memory.
func (t *Tx) reset(s *Service, state engine.State, at engine.ApplyContext) {
	t.View.reset(s, state, at)
	*t = Tx{View: t.View, state: state}
}

// Revision returns the number of this transaction. It is greater than the revision of every transaction
// whose writes this one can see, so it can serve as a fencing token.
func (t *Tx) Revision() uint64 { return t.at.Revision }

// Savepoint runs fn and returns its error. If fn fails, only its writes are undone, and the
// transaction can continue.
func (t *Tx) Savepoint(fn func() error) (err error) {
	restore, due, bytes := t.state.Savepoint(), t.at.NextExpiry, t.writtenBytes
	outer := t.squasher
	t.squasher = squasher{at: bytes}
	err = errPanicked // until fn returns
	defer func() {
		t.squasher = outer
		if err != nil {
			restore()
			t.at.NextExpiry, t.writtenBytes = due, bytes
		}
	}()
	return fn()
}

// squashBytes is after how many written bytes a squasher looks for rows that were written again.
const squashBytes = TxBytesMax / 16

// squasher counts a row once for TxBytesMax, however many calls of a script or a TXN write it. A few thousand changes of
// one collection would otherwise reach that limit. It forgets what older savepoints do not need, so each savepoint
// hides the squasher around it.
type squasher struct {
	// squash is nil until squashBytes were written.
	squash func() (freed int)
	// at is writtenBytes after the last squash.
	at int
}

// squash is called between two calls.
func (t *Tx) squash() {
	s := &t.squasher
	if t.writtenBytes-s.at < squashBytes {
		return
	}
	if s.squash != nil {
		t.writtenBytes -= s.squash()
	} else if state, ok := t.state.(interface{ Squasher() func() int }); ok {
		s.squash = state.Squasher()
	}
	s.at = t.writtenBytes
}

var errPanicked = errors.New("the function panicked")

// set stores a value under a key of the state. It keeps both slices.
func (t *Tx) set(key, value []byte) {
	t.checkWrite(key, value)
	t.state.Set(key, value)
}

// replace is set, but keeps the expiry of the key.
func (t *Tx) replace(key, value []byte) {
	t.checkWrite(key, value)
	if t.expired(key) {
		t.state.Set(key, value)
		return
	}
	t.state.Replace(key, value)
}

// setWithExpiry is set with an expiry. It deletes the key if that has passed.
func (t *Tx) setWithExpiry(key, value []byte, expiry time.Time) {
	if expiry.IsZero() {
		t.set(key, value)
		return
	}
	left := expiry.Sub(t.Now())
	if left <= 0 {
		t.delete(key)
		return
	}
	expires := t.at.Time.Add(left)
	if t.state.Expiry(key) == expires {
		t.replace(key, value) // setting it again would take more of the log
		return
	}
	t.set(key, value)
	t.state.SetExpiry(key, expires)
	if t.at.NextExpiry == 0 || expires < t.at.NextExpiry {
		t.at.NextExpiry = expires
	}
}

// delete deletes a key of the state, if it exists. It keeps the slice.
func (t *Tx) delete(key []byte) {
	t.checkWrite(key, nil)
	t.state.Delete(key)
}

// checkWrite ends the transaction if a write is over a limit.
func (t *Tx) checkWrite(key, value []byte) {
	t.writtenBytes += len(key) + len(value)
	switch {
	case len(key) > KeyBytesMax && engine.CountedKeyBytes(key) > KeyBytesMax:
		t.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
	case len(value) > RowBytesMax:
		t.fail(Errorf(CodeTooLarge, "a row of %d bytes is over the limit of %d", len(value), RowBytesMax))
	case t.writtenBytes > TxBytesMax:
		t.fail(Errorf(CodeTooLarge, "one command writes more than %d bytes", TxBytesMax))
	}
}

// fail ends the transaction or query with an error.
func (v *View) fail(err *Error) {
	if state, ok := v.state.(engine.ReplayState); ok {
		state.Failed(err)
	}
	v.err = cmp.Or(v.err, error(err))
	panic(failure{err})
}

// fault ends it because of a mistake in the service or damage to the state. As with a panic, the
// details stay in this process.
func (v *View) fault(format string, args ...any) {
	v.fail(&Error{Code: CodePanicked, Message: "a table cannot be used", cause: fmt.Errorf("quorate: "+format, args...)})
}
