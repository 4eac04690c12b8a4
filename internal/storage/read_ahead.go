package storage

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Lookups are cold once they have taken coldTotal, and coldMean on average. One in the block cache takes about 3 µs, in
	// the page cache 20 µs, and on a disk 100 µs or more. Each counts at most coldMax, since it may have waited for a processor.
	coldTotal, coldMean, coldMax = 100 * time.Microsecond, 10 * time.Microsecond, 50 * time.Microsecond
	// coldKeysMax bounds the keys of ReadAhead.Cold: a row, its expiry, and those of a second row.
	coldKeysMax = 4
	// Fetch uses a goroutine for each processor, or for each readerTime that a lookup takes, up to readersMax.
	readerTime = 20 * time.Microsecond
	readersMax = 16
	// fetchedBytesMax is the size of values at which a ReadAhead fetches no more. It keeps as much from its own lookups.
	fetchedBytesMax = 4 << 20
	// fetchedValueBytes is the memory of a result without its key and value.
	fetchedValueBytes = 128
)

// ReadAhead lets the goroutine of a view look up keys concurrently before it needs them, once its lookups wait for
// the disk. It changes only how long the lookups of the view take. All keys begin with their space.
type ReadAhead struct {
	view *View
	// lookups counts the keys that were not fetched. took is their time, and counted the same with coldMax for each at most.
	lookups       int
	took, counted time.Duration
	cold          [][]byte
	fetched       map[string]*fetchedValue
	// bytes is the size of the values from Fetch, and keptBytes that of the other results.
	bytes     atomic.Int64
	keptBytes int
}

// fetchedValue is the result of a lookup in Pebble, if valid is set.
type fetchedValue struct {
	key, value   []byte
	found, valid bool
}

// ReadAhead begins to time the lookups of the view.
func (v *View) ReadAhead() *ReadAhead {
	v.ahead = &ReadAhead{view: v, fetched: make(map[string]*fetchedValue)}
	return v.ahead
}

// get is View.getFromPebble.
func (a *ReadAhead) get(key []byte) ([]byte, bool) {
	if f := a.fetched[string(key)]; f != nil && f.valid {
		return f.value, f.found
	}
	began := time.Now()
	value, found := a.view.getFromPebble(key)
	took := time.Since(began)
	if found { // a filter has mostly answered the others
		a.keep(key, value)
	}
	a.lookups++
	a.took, a.counted = a.took+took, a.counted+min(took, coldMax)
	isCold := a.counted > max(coldTotal, coldMean*time.Duration(a.lookups)) || a.view.store.alwaysCold
	if isCold && len(a.cold) < coldKeysMax {
		a.cold = append(a.cold, bytes.Clone(key))
	}
	return value, found
}

// keep keeps a value from Pebble: a write reads its row again, and many commands read the same row of settings.
func (a *ReadAhead) keep(key, value []byte) {
	if a.keptBytes += len(key) + len(value) + fetchedValueBytes; a.keptBytes <= fetchedBytesMax {
		a.fetched[string(key)] = &fetchedValue{value: value, found: true, valid: true}
	}
}

// Cold returns the first keys of cold lookups since its last call.
func (a *ReadAhead) Cold() (keys [][]byte) {
	keys, a.cold = a.cold, nil
	return keys
}

// Fetch looks up keys concurrently, and keeps them with the results. A key may be a wrong guess, so an error is left to the
// lookup that needs the key.
func (a *ReadAhead) Fetch(keys [][]byte) {
	v := a.view
	if len(keys) < 2 || v.acquire() != nil {
		return
	}
	defer v.release()
	queue := make(chan *fetchedValue, len(keys))
	for _, key := range keys {
		if _, inMemory := v.getFromMemory(key, v.store.seed.Hash(key)); !inMemory && a.fetched[string(key)] == nil {
			f := &fetchedValue{key: key}
			a.fetched[string(key)] = f
			queue <- f
		}
	}
	close(queue)
	wanted := max(runtime.GOMAXPROCS(0), int(a.took/readerTime)/max(a.lookups, 1))
	var readers sync.WaitGroup
	for range min(wanted, readersMax, len(queue)) - 1 {
		readers.Go(func() { a.read(queue) })
	}
	a.read(queue)
	readers.Wait()
}

func (a *ReadAhead) read(queue <-chan *fetchedValue) {
	for f := range queue {
		if a.bytes.Load() >= fetchedBytesMax {
			return
		}
		var err error
		f.value, f.found, err = lookUp(a.view.pebble, f.key)
		f.valid = err == nil
		a.bytes.Add(int64(len(f.value)))
	}
}
