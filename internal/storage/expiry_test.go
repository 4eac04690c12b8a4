package storage_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
)

// expiringValue is a value and its expiry in the model.
type expiringValue struct {
	value  string
	expiry logtime.Time // 0 if it does not expire
}

// expiryModel is a batch and a map that gets the same writes.
type expiryModel struct {
	t        *testing.T
	rng      *rand.Rand
	store    *storage.Store
	batch    *storage.Batch
	keys     map[string]expiringValue
	accepted map[string]expiringValue
	clock    logtime.Time
	index    uint64
}

func (e *expiryModel) key() string { return fmt.Sprintf("key%02d", e.rng.IntN(20)) }

func (e *expiryModel) write() {
	data, key := storage.DataState{Batch: e.batch}, e.key()
	switch e.rng.IntN(5) {
	case 0:
		data.Delete([]byte(key))
		delete(e.keys, key)
	case 1:
		data.Set([]byte(key), []byte("good"))
		e.keys[key] = expiringValue{value: "good"}
	default:
		at := e.clock + 1 + logtime.Time(e.rng.Int64N(50))
		if e.rng.IntN(6) == 0 {
			at = 0
		}
		value := fmt.Sprint(at)
		if known, there := e.keys[key]; there && e.rng.IntN(2) == 0 {
			value = known.value
		} else {
			data.Set([]byte(key), []byte(value))
		}
		data.SetExpiry([]byte(key), at)
		e.keys[key] = expiringValue{value, at}
	}
}

// check compares everything with the model.
func (e *expiryModel) check() {
	e.t.Helper()
	var expiring, first uint64
	for i := range 20 {
		key := fmt.Sprintf("key%02d", i)
		want, there := e.keys[key]
		got, found := e.batch.Get(storage.Data, []byte(key))
		if found != there || string(got) != want.value || e.batch.Expiry([]byte(key)) != want.expiry {
			e.t.Fatalf("%s is %q (%v) until %d, want %q (%v) until %d", key, got, found, e.batch.Expiry([]byte(key)), want.value, there, want.expiry)
		}
		if want.expiry != 0 {
			expiring++
			if first == 0 || uint64(want.expiry) < first {
				first = uint64(want.expiry)
			}
		}
	}
	if got := e.batch.ExpiryStats(); got.ExpiringKeys != expiring || uint64(got.NextExpiry) > first || (got.NextExpiry == 0) != (expiring == 0) {
		e.t.Fatalf("%+v, want %d keys and no expiry before %d", got, expiring, first)
	}
}

// expire deletes some of the expired keys, the earliest first.
func (e *expiryModel) expire() {
	e.clock += logtime.Time(e.rng.Int64N(20))
	count := e.rng.IntN(6)
	e.batch.DeleteExpired(e.clock, count)
	var over []string
	for key, known := range e.keys {
		if known.expiry != 0 && known.expiry <= e.clock {
			over = append(over, fmt.Sprintf("%020d%s", known.expiry, key))
		}
	}
	slices.Sort(over)
	for _, key := range over[:min(count, len(over))] {
		delete(e.keys, key[20:])
	}
	if due := e.batch.ExpiryStats().NextExpiry; count > len(over) && due != 0 && due <= e.clock {
		e.t.Fatalf("at %d all expired keys are deleted, but the next expiry is %d", e.clock, due)
	}
}

func (e *expiryModel) commit() {
	e.batch.Accept()
	e.index++
	must(e.t, e.batch.Commit(storage.Meta{Index: e.index, Revision: e.index, ExpiryStats: e.batch.ExpiryStats()}))
	e.batch = begin(e.store)
	e.accepted = maps.Clone(e.keys)

	view := e.store.View()
	defer view.Release()
	var first logtime.Time
	for key, known := range e.keys {
		if got := view.Expiry([]byte(key)); got != known.expiry {
			e.t.Fatalf("in a view %s expires at %v, want %d", key, got, known.expiry)
		}
		if known.expiry != 0 && (first == 0 || known.expiry < first) {
			first = known.expiry
		}
	}
	if got := view.NextExpiry(); got != first {
		e.t.Fatalf("the next expiry is %d, want %d", got, first)
	}
}

func TestExpiry_AgainstAModel(t *testing.T) {
	rng := seeds.Random(t)
	s := mustOpenMem(t)
	e := &expiryModel{t: t, rng: rng, store: s, batch: begin(s), keys: make(map[string]expiringValue), clock: 1}
	for range 2_000 {
		switch pick := rng.IntN(100); {
		case pick < 60:
			e.write()
		case pick < 75:
			e.expire()
		case pick < 85:
			before, restore := maps.Clone(e.keys), e.batch.Savepoint()
			e.write()
			e.write()
			if rng.IntN(2) == 0 {
				restore()
				e.keys = before
			}
		case pick < 90:
			e.batch.Rollback()
			e.keys = maps.Clone(e.accepted)
			if e.keys == nil {
				e.keys = make(map[string]expiringValue)
			}
		case pick < 95:
			e.batch.Accept()
			e.accepted = maps.Clone(e.keys)
		default:
			e.commit()
		}
		e.check()
	}
	e.commit()
	mustBeCopied(t, s)
}
