package storage_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// memtableSizes are sizes that cause a flush with each commit, one after a few commits, and the
// default.
var memtableSizes = []int{1, 70_000, 0}

func withMemtables(fs vfs.FS, memtableBytes int) storage.Options {
	o := options(fs)
	o.MemtableBytes = memtableBytes
	return o
}

// committedState is a committed state as a map.
type committedState struct {
	keys model
	meta storage.Meta
}

// openView is an open view and its expected content.
type openView struct {
	view *storage.View
	want committedState
}

// modeledStore is a store with views of different ages, and a map that gets the same writes.
type modeledStore struct {
	fs       *vfs.MemFS
	size     int
	store    *storage.Store
	under    *storage.View // the view that the batch reads
	batch    *storage.Batch
	now      model                     // with all writes
	accepted model                     // at the last Accept
	last     committedState            // committed
	past     map[uint64]committedState // every committed state by index
	flushed  uint64
	views    []openView
}

var (
	drawKey   = rapid.Custom(func(t *rapid.T) []byte { return fmt.Appendf(nil, "key%02d", rapid.IntRange(0, 40).Draw(t, "key")) })
	drawValue = rapid.Custom(func(t *rapid.T) []byte {
		size := rapid.SampledFrom([]int{0, 1, 20, 20, 20, 500, 9_000, 70_000}).Draw(t, "size")
		return bytes.Repeat([]byte{byte(rapid.IntRange('a', 'z').Draw(t, "value"))}, size)
	})
)

func (l *modeledStore) open(t *rapid.T) {
	var err error
	l.store, err = storage.Open(withMemtables(l.fs, l.size))
	if err != nil {
		t.Fatal(err)
	}
	l.last = l.past[l.store.Meta().Index]
	l.begin()
}

func (l *modeledStore) begin() {
	if l.under != nil {
		l.under.Release()
	}
	l.under = l.store.View()
	l.batch = l.under.Begin()
	l.now, l.accepted = maps.Clone(l.last.keys), l.last.keys
}

func (l *modeledStore) write(t *rapid.T) {
	data, key := storage.DataState{Batch: l.batch}, drawKey.Draw(t, "key")
	for _, space := range []storage.Space{storage.Data, storage.Expiry} {
		delete(l.now, l.now.key(space, key))
	}
	switch rapid.IntRange(0, 3).Draw(t, "what") {
	case 0:
		data.Delete(key)
		return
	case 1:
		expiry := int64(rapid.IntRange(1, 30).Draw(t, "expiry"))
		data.SetExpiry(key, logtime.Time(expiry))
		l.now[l.now.key(storage.Expiry, key)] = strconv.FormatInt(expiry, 10)
		value := drawValue.Draw(t, "value")
		data.Replace(key, value)
		l.now[l.now.key(storage.Data, key)] = string(value)
	default:
		value := drawValue.Draw(t, "value")
		data.Set(key, value)
		l.now[l.now.key(storage.Data, key)] = string(value)
	}
}

func (l *modeledStore) accept(*rapid.T) {
	l.batch.Accept()
	l.accepted = maps.Clone(l.now)
}

func (l *modeledStore) rollback(*rapid.T) {
	l.batch.Rollback()
	l.now = maps.Clone(l.accepted)
}

func (l *modeledStore) commit(t *rapid.T) {
	l.accept(t)
	m := storage.Meta{Index: l.last.meta.Index + 1, Revision: l.last.meta.Revision + 1, Term: 1, ExpiryStats: l.batch.ExpiryStats()}
	mustRapid(t, l.batch.Commit(m))
	l.last = committedState{l.accepted, m}
	l.past[m.Index] = l.last
	l.begin()
}

// rewrite commits the same key until the memtable is full.
func (l *modeledStore) rewrite(t *rapid.T) {
	l.rollback(t)
	key, value := drawKey.Draw(t, "key"), drawValue.Draw(t, "value")
	for range rapid.IntRange(1, 20).Draw(t, "times") {
		storage.DataState{Batch: l.batch}.Set(key, value)
		delete(l.now, l.now.key(storage.Expiry, key))
		l.now[l.now.key(storage.Data, key)] = string(value)
		l.commit(t)
	}
}

func (l *modeledStore) flush(t *rapid.T) {
	mustRapid(t, l.store.Flush())
	l.flushed = l.last.meta.Index
}

func (l *modeledStore) view(*rapid.T) { l.views = append(l.views, openView{l.store.View(), l.last}) }

func (l *modeledStore) release(t *rapid.T) {
	if len(l.views) == 0 {
		t.Skip("no view is open")
	}
	i := rapid.IntRange(0, len(l.views)-1).Draw(t, "view")
	l.views[i].view.Release()
	l.views = slices.Delete(l.views, i, i+1)
}

// check compares the batch and every view with the map.
func (l *modeledStore) check(t *rapid.T) {
	key, start, end := drawKey.Draw(t, "key"), drawKey.Draw(t, "start"), drawKey.Draw(t, "end")
	if rapid.Bool().Draw(t, "whole") {
		start, end = nil, nil
	}
	compare(t, "the batch", l.now, storage.DataState{Batch: l.batch}, key, start, end)
	for _, s := range l.views {
		if s.view.Meta() != s.want.meta {
			t.Fatalf("a view has %+v, want %+v", s.view.Meta(), s.want.meta)
		}
		compare(t, fmt.Sprintf("a view at %d", s.want.meta.Index), s.want.keys, s.view, key, start, end)
		want, _ := strconv.ParseInt(s.want.keys[model.key(nil, storage.Expiry, key)], 10, 64)
		if got := s.view.Expiry(key); got != logtime.Time(want) {
			t.Fatalf("in a view at %d %s expires at %v, want %d", s.want.meta.Index, key, got, want)
		}
		if got, want := s.view.NextExpiry(), s.want.nextExpiry(); got != want {
			t.Fatalf("in a view at %d the next expiry is %d, want %d", s.want.meta.Index, got, want)
		}
	}
	mustRapid(t, l.store.Err())
}

func (m committedState) nextExpiry() logtime.Time {
	first := int64(0)
	for key, value := range m.keys {
		if expiry, _ := strconv.ParseInt(value, 10, 64); key[0] == byte(storage.Expiry) && (first == 0 || expiry < first) {
			first = expiry
		}
	}
	return logtime.Time(first)
}

func compare(t *rapid.T, who string, want model, state core.ReadState, key, start, end []byte) {
	t.Helper()
	value, there := want[want.key(storage.Data, key)]
	if got, ok := state.Get(key); ok != there || string(got) != value {
		t.Fatalf("%s has %.20q (%v) under %s, want %.20q (%v)", who, got, ok, key, value, there)
	}
	mustShow(t, who, state, want, start, end)
}

// crash continues on the disk that a power failure leaves.
func (l *modeledStore) crash(t *rapid.T) {
	seed := rapid.Uint64().Draw(t, "seed")
	fs := l.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rapid.SampledFrom([]int{0, 50, 100}).Draw(t, "unsynced"), RNG: rand.New(rand.NewPCG(seed, 0))})
	l.close(t)
	l.fs = fs
	l.open(t)
	if at := l.store.Meta(); at != l.last.meta || at.Index < l.flushed {
		t.Fatalf("after a crash the state is at %+v; %d was flushed", at, l.flushed)
	}
	l.check(t)
}

func (l *modeledStore) close(t *rapid.T) {
	mustRapid(t, l.store.Close()) // while views are open
	l.views = nil
}

func mustRapid(t *rapid.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestStore_AgainstAModel writes, rolls back, commits, flushes, crashes and opens views at random,
// with memtables of different sizes.
func TestStore_AgainstAModel(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		empty := committedState{keys: model{}}
		l := &modeledStore{fs: vfs.NewCrashableMem(), size: rapid.SampledFrom(memtableSizes).Draw(t, "memtable"),
			past: map[uint64]committedState{0: empty}}
		l.open(t)
		defer func() { l.close(t) }()
		t.Repeat(map[string]func(*rapid.T){
			"write": l.write, "write more": l.write, "write on": l.write, "accept": l.accept, "roll back": l.rollback,
			"commit": l.commit, "commit more": l.commit, "rewrite": l.rewrite, "flush": l.flush,
			"view": l.view, "release a view": l.release, "crash": l.crash, "": l.check,
		})
	})
}

// TestView_ConsistentWhileWriting transfers money between accounts, most of which rarely change,
// while views are opened and read.
func TestView_ConsistentWhileWriting(t *testing.T) {
	rng := seeds.Random(t)
	for _, memtableBytes := range memtableSizes {
		transferMoney(t, rng, memtableBytes)
	}
}

func transferMoney(t *testing.T, rng *rand.Rand, memtableBytes int) {
	const accounts, money = 300, 1000
	s, err := storage.Open(withMemtables(vfs.NewMem(), memtableBytes))
	must(t, err)
	defer mustClose(t, s)
	account := func(i int) []byte { return fmt.Appendf(nil, "account%04d", i) }
	balances := make([]int, accounts)
	move := func(index uint64, changed ...int) {
		must(t, commit(s, storage.Meta{Index: index, CachedReplies: uint64(balances[0])}, func(b *storage.Batch) {
			for _, i := range changed {
				b.Set(storage.Data, account(i), []byte(strconv.Itoa(balances[i])))
			}
		}))
	}
	all := make([]int, accounts)
	for i := range all {
		all[i], balances[i] = i, money
	}
	move(1, all...)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for reader := range 3 {
		readers.Go(func() {
			for {
				v := s.View()
				sum := 0
				if reader > 0 {
					for _, value := range v.Scan(nil, nil) {
						n, _ := strconv.Atoi(string(value))
						sum += n
					}
				} else {
					for i := range accounts {
						value, _ := v.Get(account(i))
						n, _ := strconv.Atoi(string(value))
						sum += n
					}
				}
				first, _ := v.Get(account(0))
				if sum != accounts*money || string(first) != strconv.FormatUint(v.Meta().CachedReplies, 10) {
					t.Errorf("a view at %d holds a sum of %d and has %s in the first account, want %d", v.Meta().Index, sum, first, v.Meta().CachedReplies)
				}
				v.Release()
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for index := uint64(2); index < testkit.Size[uint64](150, 1500); index++ {
		from, to := rng.IntN(5), rng.IntN(accounts)
		if from == to {
			to++
		}
		balances[from]--
		balances[to]++
		move(index, from, to)
		if index%testkit.Size[uint64](50, 500) == 0 {
			must(t, s.Flush())
		}
	}
	close(stop)
	readers.Wait()
}

// TestView_Scan_ManyKeysInMemory scans memtables with keys of all lengths, in many sorted runs.
func TestView_Scan_ManyKeysInMemory(t *testing.T) {
	testkit.Long(t)
	rng := seeds.Random(t)
	s := mustOpenMem(t)
	want := model{}
	for index := range uint64(100) {
		must(t, commit(s, storage.Meta{Index: index}, func(b *storage.Batch) {
			for range rng.IntN(100) {
				key := bytes.Repeat([]byte{byte('a' + rng.IntN(2))}, rng.IntN(20))
				key = append(key, value(rng, rng.IntN(3))...)
				b.Set(storage.Data, key, []byte{1})
				want[want.key(storage.Data, key)] = "\x01"
			}
		}))
		if rng.IntN(3) == 0 {
			mustEqual(t, s, want)
		}
	}
	mustEqual(t, s, want)
}
