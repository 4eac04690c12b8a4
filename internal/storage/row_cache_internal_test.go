package storage

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/types/index"
)

// cacheTest is a store with a row cache of 128 KiB.
type cacheTest struct {
	*testing.T
	*Store
}

func withRowCache(t *testing.T, test func(c cacheTest)) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Open(Options{FS: vfs.NewMem(), Dir: "data", Log: slog.New(slog.DiscardHandler), MemtableBytes: 256 << 10})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		test(cacheTest{t, s})
	})
}

func (c cacheTest) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// write commits rows as a leader does, or merges them as a follower does. nil deletes a row.
func (c cacheTest) write(leads bool, rows map[string][]byte) {
	v := c.View()
	defer v.Release()
	b := v.Begin()
	for key, value := range rows {
		b.put(Data, []byte(key), value, value == nil)
	}
	b.Accept()
	if leads {
		c.must(b.Commit(v.meta))
	} else {
		c.must(c.Merge(b.Append(nil), v.meta))
	}
}

// isInMemory reports whether a lookup needs no Pebble.
func (c cacheTest) isInMemory(key string) bool {
	v := c.View()
	defer v.Release()
	v.Get([]byte(key))
	return v.lookups.Load() == 0
}

func TestRowCache_HasTheSmallRowsOfALeader(t *testing.T) {
	withRowCache(t, func(c cacheTest) {
		small, large, indexed := "small", "large", index.Prefix+"entry"
		c.write(true, map[string][]byte{small: {1}, large: make([]byte, entry.PatchedBytesMin), indexed: {1}})
		for range 3 {
			c.must(c.Flush())
			if !c.isInMemory(small) || c.isInMemory(large) || c.isInMemory(indexed) {
				t.Fatalf("in memory: a small row %t, a large one %t, an entry %t", c.isInMemory(small), c.isInMemory(large), c.isInMemory(indexed))
			}
			c.write(true, map[string][]byte{"other": {1}})
		}
		time.Sleep(rowCacheTimeMax + time.Second)
		if c.isInMemory(small) {
			t.Error("an idle node keeps its cache")
		}
		c.must(c.Flush())
		c.write(false, map[string][]byte{small: {2}})
		c.must(c.Flush())
		if c.isInMemory(small) || c.isInMemory("other") {
			t.Error("a follower has a cache")
		}
	})
}

func TestRowCache_DropsTheOldestRows(t *testing.T) {
	withRowCache(t, func(c cacheTest) {
		const rounds = 50
		for round := range rounds {
			rows := make(map[string][]byte)
			for i := range 20 {
				rows[fmt.Sprint(round, "/", i)] = make([]byte, 500)
			}
			c.write(true, rows)
			c.must(c.Flush())
		}
		const chunk = 64 << 10
		size := c.current.Load().pebble.cache.rows.Load().Bytes()
		if size > c.memtableBytes+chunk || c.isInMemory("0/0") || !c.isInMemory(fmt.Sprint(rounds-3, "/0")) {
			t.Errorf("the cache has %d bytes, or the wrong rows", size)
		}
	})
}

func TestRowCache_HidesNothingFromVerification(t *testing.T) {
	withRowCache(t, func(c cacheTest) {
		c.write(true, map[string][]byte{"row": {1}})
		c.must(c.Flush())
		v := c.View()
		defer v.Release()
		before, err := v.Digest(nil, 1<<20)
		c.must(err)
		key := fullKey(Data, []byte("row"))
		v.pebble.cache.rows.Load().Put(0, c.seed.Hash(key), key, []byte{2}, false)
		if value, _ := v.Get(key[1:]); value[0] != 2 {
			t.Fatal("the test has not changed the cache")
		}
		if after, err := v.Digest(nil, 1<<20); err != nil || fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("the digest is of the cache: %v", err)
		}
	})
}

// TestRowCache_ChangesNoResult mixes writes of leaders and followers, flushes, pauses and old views.
func TestRowCache_ChangesNoResult(t *testing.T) {
	for seed := range seeds.From(t, 5) {
		withRowCache(t, func(c cacheTest) {
			const keys = 400
			rng, rows := rand.New(rand.NewPCG(seed, 0)), make(map[string][]byte)
			for step := range 60 {
				old, writes := c.View(), make(map[string][]byte)
				for range rng.IntN(keys / 2) {
					value := bytes.Repeat([]byte{byte(step)}, rng.IntN(entry.PatchedBytesMin*5/4))
					if rng.IntN(4) == 0 {
						value = nil
					}
					writes[fmt.Sprint(rng.IntN(keys))] = value
				}
				c.write(rng.IntN(4) > 0, writes)
				if rng.IntN(3) == 0 {
					c.must(c.Flush())
				}
				time.Sleep(time.Duration(rng.IntN(3)) * rowCacheTimeMax / 4)
				now := c.View()
				for _, v := range []*View{old, now} {
					for i := range keys {
						want := rows[fmt.Sprint(i)]
						if got, found := v.Get(fmt.Append(nil, i)); found != (want != nil) || !bytes.Equal(got, want) {
							t.Fatalf("seed %d, step %d: row %d has %d bytes of %.1x, want %d of %.1x", seed, step, i, len(got), got, len(want), want)
						}
					}
					v.Release()
					for key, value := range writes {
						rows[key] = value
					}
				}
			}
		})
	}
}
