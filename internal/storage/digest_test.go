package storage_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/storage"
)

// slicesOf returns the digests of a whole state.
func slicesOf(t *testing.T, s *storage.Store, size int) (all []string, bytes int) {
	t.Helper()
	view := s.View()
	defer view.Release()
	for from := []byte(nil); ; {
		d, err := view.Digest(from, size)
		must(t, err)
		if d.First == nil {
			return all, bytes
		}
		all, bytes, from = append(all, fmt.Sprintf("%s %q %016x", storage.TableName(d.First), d.First, d.Hash)), bytes+d.Bytes, d.Next
	}
}

// Members of different releases compare these digests, so they never change.
func TestDigest_Golden(t *testing.T) {
	s := mustOpenMem(t)
	must(t, commit(s, storage.Meta{Index: 1}, func(b *storage.Batch) {
		for _, key := range []string{"\x00acl/user/ann", "\x00ix/ekv", "\x00sh/t", "\x00\xff\xff", "kv\x00a", "kv\x00b", "kv\x00c", "kv.1\x00a"} {
			b.Set(storage.Data, []byte(key), []byte("value"))
		}
		b.Set(storage.Replies, []byte("id"), []byte("reply"))
	}))
	got, _ := slicesOf(t, s, 20)
	want := []string{
		`(users) "d\x00acl/user/ann" b87ca4bcd765226e`, `(indexes) "d\x00ix/ekv" 63d5b00cf2563df8`,
		`(schema) "d\x00sh/t" 5048fd97419467b1`, `(schema) "d\x00\xff\xff" 77ba06a1fd54e7b4`,
		`kv "dkv\x00a" 609fc18078ac39d9`, `kv "dkv\x00c" 327deec13e7187cc`, `kv.1 "dkv.1\x00a" 2f7f8314a647b51c`,
		`(cached replies) "rid" 89564f37f1786299`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the slices are %#v", got)
	}
}

// The digests depend on the contents alone, cover each record once, and change with any record.
func TestDigest_CoversTheContents(t *testing.T) {
	for seed := range uint64(20) {
		rng := seeded(seed)
		entries := randomEntries(rng, 1, 30, 200)
		inMemory, flushed := mustOpenMem(t), mustOpenMem(t)
		must(t, apply(inMemory, entries))
		for part := range slices.Chunk(entries, 7) {
			must(t, apply(flushed, part))
			must(t, flushed.Flush())
		}
		size := 1 + rng.IntN(1000)
		want, bytes := slicesOf(t, inMemory, size)
		if got, _ := slicesOf(t, flushed, size); !slices.Equal(got, want) {
			t.Fatalf("seed %d: equal contents have other digests", seed)
		}
		single, all := slicesOf(t, inMemory, 1)
		if records := len(play(model{}, entries)); len(single) != records || all != bytes {
			t.Fatalf("seed %d: %d slices of %d bytes for %d records of %d bytes", seed, len(single), all, records, bytes)
		}
		mustPut(t, flushed, 100, string(shortKey(rng)), "another value")
		if got, _ := slicesOf(t, flushed, size); slices.Equal(got, want) {
			t.Fatalf("seed %d: other contents have equal digests", seed)
		}
	}
}

func TestSnapshot_OfADamagedStore_Fails(t *testing.T) {
	for name, mark := range map[string]func(*storage.Store, error){
		"suspect": (*storage.Store).Suspect, "distrusted": (*storage.Store).Distrust, "condemned": (*storage.Store).Condemn,
	} {
		s, reason := mustOpenMem(t), fmt.Errorf("%w: %s", storage.ErrDamaged, name)
		mustPut(t, s, 1, "a", "1")
		begun, err := s.View().Snapshot(1)
		must(t, err)
		mark(s, reason)
		if _, err := io.Copy(io.Discard, begun); !errors.Is(err, reason) {
			t.Errorf("%s: a snapshot in progress ends with %v", name, err)
		}
		mustClose(t, begun)
		if _, err := s.View().Snapshot(1); !errors.Is(err, reason) {
			t.Errorf("%s: a new snapshot returns %v", name, err)
		}
	}
}

func TestDigest_OfADamagedStore_IsRefused(t *testing.T) {
	s := mustOpenMem(t)
	mustPut(t, s, 1, "a", "1")
	view := s.View()
	defer view.Release()
	s.Suspect(errors.New("a patch does not fit"))
	if _, err := view.Digest(nil, 1); err != nil {
		t.Errorf("a suspect store returns %v, although only a comparison ends the suspicion", err)
	}
	s.Distrust(storage.ErrDamaged)
	if _, err := view.Digest(nil, 1); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("a distrusted store returns %v", err)
	}
}
