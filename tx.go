package quorate

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/engine"
)

// Reader is a *View or a *Tx.
type Reader interface{ view() *View }

// View is a snapshot of the state. It belongs to the call that received it, and so do its iterators. After that call has
// ended, reads find nothing and writes have no effect. The node logs such a late use, and another call that makes one fails.
type View struct {
	state   engine.ReadState
	at      engine.ApplyContext
	service *Service
	// lastTable is the last table that the service was found to list.
	lastTable *tableInfo
	// err is the first failure of a table. It fails the operation even if that recovers from
	// the panic.
	err error
	// memory and context are nil until they are needed.
	memory  *memory
	context *callContext
	// legacyReplay is nil unless the operation is replayed from a log of release v0.1.0.
	legacyReplay *replay
	// migrates repeats that of the service, so that other services pay one comparison for migrations.
	migrates bool
	// skipsFailedRows makes computeEntries ignore the rows that cannot have an entry.
	skipsFailedRows bool

	// ended is set when the call has returned, and usedLate once a later use has been reported.
	ended, usedLate bool
	// savepoints counts the calls of Savepoint that have not returned, and spans the open spans: see beginSpan.
	savepoints, spans int32
	// mu guards the state, and all fields of the View and its Tx that change: see handle.go.
	mu sync.Mutex
}

// memory is shared by the handles of consecutive calls. Only the handle of the running call uses it.
type memory struct {
	// block is the unused part of the newest block for alloc, which had blockBytes.
	block      []byte
	blockBytes int
	// readKey is for the key of GetEncoded.
	readKey []byte
}

func (v *View) ownMemory() *memory {
	if v.memory == nil {
		v.memory = new(memory)
	}
	return v.memory
}

// open implements the hook OpenView.
func (v *View) open(previous *View, s *Service, state engine.ReadState, at *engine.ApplyContext) {
	if previous == v {
		*v = View{memory: v.memory}
	}
	v.state = state
	v.at = *at
	v.service = s
	v.migrates = s != nil && s.migrates
	v.memory = previous.ownMemory()
	if s == previous.service {
		v.lastTable = previous.lastTable
	}
}

func (v *View) view() *View { return v }

// Caller returns the user for whom the operation runs, or "". See WithCaller.
func (v *View) Caller() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.ended {
		v.at.ReadCaller = true
	}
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
	m := v.ownMemory()
	if size > len(m.block) {
		if size > blockBytesMax/8 {
			return make([]byte, 0, size)
		}
		// Twice as large each time: many views need only one key.
		m.blockBytes = min(max(2*m.blockBytes, size), blockBytesMax)
		m.block = make([]byte, m.blockBytes)
	}
	room := m.block[:0:size]
	m.block = m.block[size:]
	return room
}

// get returns the value under a key of the state. It must not be modified.
func (v *View) get(key []byte) (value []byte, found bool) {
	value, found = v.state.Get(key)
	if found && v.hidden(key, value) {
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

// hidden reports whether a stored key no longer exists for callers: it has expired, or a migration drops it.
func (v *View) hidden(key, value []byte) bool {
	return v.expired(key) || v.migrates && v.dropped(key, value)
}

// unexpired yields the rows of a scan that are not hidden.
func (v *View) unexpired(scan iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range scan {
			if !v.hidden(key, value) && !yield(key, value) {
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
	// searchedEntries counts the index entries that removeEntry has read.
	searchedEntries int
	// repairs allows writes to rows that cannot be decoded: see oldRow.
	repairs bool
}

// open implements the hook OpenTx.
func (t *Tx) open(previous *View, s *Service, state engine.State, at *engine.ApplyContext) {
	if previous == &t.View {
		*t = Tx{View: View{memory: t.memory}}
	}
	t.View.open(previous, s, state, at)
	t.state = state
}

// Revision returns the number of this transaction. It is greater than the revision of every transaction
// whose writes this one can see, so it can serve as a fencing token.
func (t *Tx) Revision() uint64 { return t.at.Revision }

// Savepoint runs fn and returns its error. If fn fails, only its writes are undone, and the
// transaction can continue.
func (t *Tx) Savepoint(fn func() error) (err error) {
	saved := t.beginSavepoint()
	if saved.restore == nil {
		return errEnded
	}
	err = errPanicked // until fn returns
	defer func() { err = cmp.Or(t.endSavepoint(saved, err != nil), err) }()
	return fn()
}

// savepoint is a Tx at the beginning of Savepoint.
type savepoint struct {
	restore      func()
	nextExpiry   logtime.Time
	writtenBytes int
	squasher     squasher
	// outer is the number of savepoints around this one.
	outer int32
}

// beginSavepoint returns the zero savepoint if the call has ended.
func (t *Tx) beginSavepoint() (saved savepoint) {
	defer t.leave()
	if !t.enter() {
		return saved
	}
	saved = savepoint{t.state.Savepoint(), t.at.NextExpiry, t.writtenBytes, t.squasher, t.savepoints}
	t.squasher = squasher{at: t.writtenBytes}
	t.savepoints++
	return saved
}

var errOverlap = Errorf(CodeFailed, "Savepoint was called by two goroutines at once, so one could undo the writes of the other")

// endSavepoint returns an error if the call has ended or must fail.
func (t *Tx) endSavepoint(saved savepoint, undo bool) error {
	defer t.leave()
	if !t.enter() {
		return errEnded
	}
	t.savepoints--
	if t.savepoints != saved.outer {
		t.err = cmp.Or(t.err, error(errOverlap))
		return errOverlap
	}
	t.squasher = saved.squasher
	if undo {
		saved.restore()
		t.at.NextExpiry, t.writtenBytes = saved.nextExpiry, saved.writtenBytes
	}
	return nil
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
	if len(value) > RowBytesMax {
		t.checkRowSize(fmt.Sprintf("a row of %d bytes is", len(value)), len(value))
	}
	switch {
	case len(key) > KeyBytesMax && engine.CountedKeyBytes(key) > KeyBytesMax:
		t.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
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
