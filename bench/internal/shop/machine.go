package shop

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/lni/dragonboat/v4/statemachine"
)

// The first byte of each key.
const (
	counterSpace  = 'c' // name -> sum
	accountSpace  = 'a' // id -> balance, time, owner
	orderSpace    = 'o' // id -> order
	customerSpace = 'u' // customer, 0, id -> nothing
	stateSpace    = 's' // state, 0, id -> nothing
	appliedSpace  = 'i' // nothing -> index of the last entry
)

const (
	// memtableBytes and cacheBytes are the defaults of a Quorate node. Pebble takes its two memtables from the cache.
	memtableBytes = 32 << 20
	cacheBytes    = 64<<20 + 2*memtableBytes
)

// Machine is the service as a state machine of dragonboat. It stores its state as a Quorate node does: in Pebble, with
// Bloom filters and without a second log, and with the applied index in the same batch as the effects. All entries of an
// Update share one batch. Rows and commands are encoded by hand, and only changed index entries are written.
type Machine struct {
	// Dir is the directory of Pebble.
	Dir string

	db *pebble.DB
	// The other fields belong to Update. The slices are reused buffers.
	batch           *pebble.Batch
	key, value, old []byte
}

// Open implements statemachine.IOnDiskStateMachine.
func (m *Machine) Open(<-chan struct{}) (applied uint64, err error) {
	options := &pebble.Options{DisableWAL: true, MemTableSize: memtableBytes, CacheSize: cacheBytes}
	for i := range options.Levels {
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	if m.db, err = pebble.Open(m.Dir, options); err != nil {
		return 0, fmt.Errorf("open the state: %w", err)
	}
	index, err := m.getInt(m.db, []byte{appliedSpace})
	return uint64(index), err
}

// Update implements statemachine.IOnDiskStateMachine.
func (m *Machine) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	m.batch = m.db.NewIndexedBatch()
	defer m.batch.Close()
	for i, e := range entries {
		result, err := m.apply(e.Cmd[0], e.Cmd[1:])
		if err != nil {
			return nil, fmt.Errorf("apply entry %d: %w", e.Index, err)
		}
		entries[i].Result.Value = uint64(result)
	}
	if err := m.batch.Set([]byte{appliedSpace}, appendInts(nil, int64(entries[len(entries)-1].Index)), nil); err != nil {
		return nil, err
	}
	return entries, m.batch.Commit(pebble.NoSync)
}

func (m *Machine) apply(space byte, args []byte) (int64, error) {
	switch space {
	case counterSpace:
		return m.add(args)
	case accountSpace:
		from, to, cents, now := args[:8], args[8:16], intAt(args, 2), intAt(args, 3)
		if _, err := m.credit(from, -cents, now); err != nil {
			return 0, err
		}
		return m.credit(to, cents, now)
	case orderSpace:
		return 0, m.place(args[:8], args[8:])
	}
	return 0, fmt.Errorf("unknown command %q", space)
}

func (m *Machine) add(name []byte) (int64, error) {
	key := m.rowKey(counterSpace, name)
	sum, err := m.getInt(m.batch, key)
	if err != nil {
		return 0, err
	}
	m.value = appendInts(m.value[:0], sum+1)
	return sum + 1, m.batch.Set(key, m.value, nil)
}

func (m *Machine) credit(id []byte, cents, now int64) (int64, error) {
	key := m.rowKey(accountSpace, id)
	balance, err := m.getInt(m.batch, key)
	if err != nil {
		return 0, err
	}
	m.value = append(appendInts(m.value[:0], balance+cents, now), owner...)
	return balance + cents, m.batch.Set(key, m.value, nil)
}

func (m *Machine) place(id, order []byte) error {
	key := m.rowKey(orderSpace, id)
	old, err := m.get(m.batch, key)
	if err != nil {
		return err
	}
	var oldCustomer, oldState []byte
	if old != nil {
		oldCustomer, oldState = orderFields(old)
	}
	customer, state := orderFields(order)
	return errors.Join(m.batch.Set(key, order, nil), m.index(customerSpace, oldCustomer, customer, id), m.index(stateSpace, oldState, state, id))
}

// index moves the entry of an order from one value of a field to another. old is nil for a new order.
func (m *Machine) index(space byte, old, field, id []byte) error {
	if old != nil {
		if bytes.Equal(old, field) {
			return nil
		}
		if err := m.batch.Delete(m.entryKey(space, old, id), nil); err != nil {
			return err
		}
	}
	return m.batch.Set(m.entryKey(space, field, id), nil, nil)
}

// rowKey and entryKey return a key that is valid until the next call of either.
func (m *Machine) rowKey(space byte, key []byte) []byte {
	m.key = append(append(m.key[:0], space), key...)
	return m.key
}

func (m *Machine) entryKey(space byte, field, id []byte) []byte {
	m.key = append(append(m.rowKey(space, field), 0), id...)
	return m.key
}

// get returns a value that is valid until the next call, or nil if the key does not exist.
func (m *Machine) get(from pebble.Reader, key []byte) ([]byte, error) {
	value, closer, err := from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	m.old = append(m.old[:0], value...)
	return m.old, closer.Close()
}

// getInt returns the number with which a value begins, or 0 if the key does not exist.
func (m *Machine) getInt(from pebble.Reader, key []byte) (int64, error) {
	value, err := m.get(from, key)
	if value == nil {
		return 0, err
	}
	return intAt(value, 0), err
}

// Lookup implements statemachine.IOnDiskStateMachine. It returns the State.
func (m *Machine) Lookup(any) (any, error) {
	it, err := m.db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	s := newState()
	for it.First(); it.Valid(); it.Next() {
		switch key, value := it.Key()[1:], it.Value(); it.Key()[0] {
		case counterSpace:
			s.Counters[string(key)] = intAt(value, 0)
		case accountSpace:
			s.Balances[intAt(key, 0)] = intAt(value, 0)
		case orderSpace:
			customer, state := orderFields(value)
			s.Orders[intAt(key, 0)] = Order{string(customer), string(state), intAt(value, 0)}
		case customerSpace:
			s.ByCustomer = append(s.ByCustomer, intAt(key[len(key)-8:], 0))
		case stateSpace:
			s.ByState = append(s.ByState, intAt(key[len(key)-8:], 0))
		}
	}
	return s, it.Close()
}

// Sync implements statemachine.IOnDiskStateMachine.
func (m *Machine) Sync() error { return m.db.Flush() }

// errNoSnapshots is never seen in a measurement, whose shard takes no snapshots and keeps its whole log.
var errNoSnapshots = fmt.Errorf("snapshots of the shop: %w", errors.ErrUnsupported)

// PrepareSnapshot implements statemachine.IOnDiskStateMachine.
func (m *Machine) PrepareSnapshot() (any, error) { return nil, errNoSnapshots }

// SaveSnapshot implements statemachine.IOnDiskStateMachine.
func (m *Machine) SaveSnapshot(any, io.Writer, <-chan struct{}) error { return errNoSnapshots }

// RecoverFromSnapshot implements statemachine.IOnDiskStateMachine.
func (m *Machine) RecoverFromSnapshot(io.Reader, <-chan struct{}) error { return errNoSnapshots }

// Close implements statemachine.IOnDiskStateMachine.
func (m *Machine) Close() error { return m.db.Close() }
