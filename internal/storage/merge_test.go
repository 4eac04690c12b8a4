package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// replicas are a leader that commits batches, and followers that merge the writes from the log.
type replicas struct {
	leader, follower, unpatched *storage.Store
	now                         logtime.Time
}

func (r *replicas) all() []*storage.Store { return []*storage.Store{r.leader, r.follower, r.unpatched} }

// drawLarge draws a value that may be logged as a patch. Values of the same seed have a common
// prefix.
var drawLarge = rapid.Custom(func(t *rapid.T) []byte {
	sizes := []int{entry.PatchedBytesMin - 1, entry.PatchedBytesMin, 3000, 20_000, 100_000}
	return value(seeded(rapid.Uint64Range(0, 3).Draw(t, "seed")), rapid.SampledFrom(sizes).Draw(t, "size"))
})

// command makes the writes of one command.
func (r *replicas) command(t *rapid.T, b *storage.Batch) {
	data, key, other := storage.DataState{Batch: b}, drawKey.Draw(t, "key"), drawKey.Draw(t, "other")
	switch rapid.SampledFrom([]string{"set", "set large", "change", "copy", "rename", "delete", "set expiry", "expire", "cache reply", "scan"}).Draw(t, "command") {
	case "set":
		data.Set(key, drawValue.Draw(t, "value"))
	case "set large":
		data.Replace(key, drawLarge.Draw(t, "value"))
	case "change":
		old, _ := data.Get(key)
		at := min(len(old), rapid.SampledFrom([]int{0, 1, 17, len(old) / 2, len(old)}).Draw(t, "at"))
		removed := min(len(old)-at, rapid.SampledFrom([]int{0, 0, 1, 10, 1000}).Draw(t, "removed"))
		data.Replace(key, slices.Concat(old[:at], []byte("changed"), old[at+removed:]))
	case "copy", "rename":
		old, found := data.Get(key)
		if !found {
			return
		}
		changed := append([]byte("a new revision"), old[min(len(old), 14):]...)
		data.Set(other, changed)
		if rapid.Bool().Draw(t, "delete") {
			data.Delete(key)
		}
	case "delete":
		data.Delete(key)
	case "set expiry":
		if _, found := data.Get(key); found {
			data.SetExpiry(key, r.now+logtime.Time(rapid.IntRange(1, 20).Draw(t, "expiry")))
		}
	case "expire":
		b.DeleteExpired(r.now, rapid.IntRange(0, 5).Draw(t, "count"))
	case "cache reply":
		// The second value is the first key, as in the RepliesByAge space.
		b.Set(storage.Replies, key, []byte("answer"))
		b.Set(storage.RepliesByAge, fmt.Appendf(nil, "%08d", r.now), key)
	case "scan":
		for key, value := range data.Scan(key, nil) {
			if len(value) > 0 && rapid.IntRange(0, 3).Draw(t, "change") == 0 {
				data.Replace(key, append(bytes.Clone(value), "scanned"...))
			}
		}
	}
}

// commit executes a few commands on the leader and replicates their writes.
func (r *replicas) commit(t *rapid.T) {
	view := r.leader.View()
	defer view.Release()
	b := view.Begin()
	r.now += logtime.Time(rapid.IntRange(0, 5).Draw(t, "time"))
	for range rapid.IntRange(0, 6).Draw(t, "commands") {
		r.command(t, b)
		if rapid.IntRange(0, 4).Draw(t, "fails") == 0 {
			b.Rollback()
		}
		b.Accept()
	}
	m := view.Meta()
	m.Index, m.Revision, m.ExpiryStats = m.Index+1, m.Revision+1, b.ExpiryStats()
	data := b.Append(nil)
	if len(data) > b.Bytes() {
		t.Fatalf("the log takes %d bytes, more than the bound of %d", len(data), b.Bytes())
	}
	mustRapid(t, r.follower.Merge(data, m))
	mustRapid(t, r.unpatched.Merge(b.AppendUnpatched(nil), m))
	mustRapid(t, b.Commit(m))
	r.compare(t)
}

func (r *replicas) flush(t *rapid.T) {
	mustRapid(t, r.all()[rapid.IntRange(0, 2).Draw(t, "store")].Flush())
}

func (r *replicas) compare(t *rapid.T) {
	want, err := r.leader.View().ContentHash()
	mustRapid(t, err)
	for _, s := range r.all() {
		if got, err := s.View().ContentHash(); err != nil || got != want || s.Meta() != r.leader.Meta() {
			t.Fatalf("a follower at %+v has the hash %x (%v), want %x at %+v", s.Meta(), got, err, want, r.leader.Meta())
		}
	}
}

// TestMerge_SameStateAsTheLeader checks the rule that replication depends on: committing a batch
// and merging its encoded writes on another store result in the same state.
func TestMerge_SameStateAsTheLeader(t *testing.T) {
	testkit.Sequential(t)
	seeds.Check(t, func(t *rapid.T) {
		r := &replicas{now: 1}
		for _, s := range []**storage.Store{&r.leader, &r.follower, &r.unpatched} {
			var err error
			*s, err = storage.Open(withMemtables(vfs.NewMem(), rapid.SampledFrom(memtableSizes).Draw(t, "memtable")))
			mustRapid(t, err)
		}
		defer func() {
			for _, s := range r.all() {
				mustRapid(t, s.Close())
			}
		}()
		t.Repeat(map[string]func(*rapid.T){"commit": r.commit, "commit more": r.commit, "flush": r.flush})
	})
}

// TestBatch_Append_LargeValues changes values of a megabyte like commands do. The log only takes
// the difference.
func TestBatch_Append_LargeValues(t *testing.T) {
	testkit.Long(t)
	rng := seeds.Random(t)
	const size = 1 << 20
	old := value(rng, size)
	s, follower := mustOpenMem(t), mustOpenMem(t)
	for _, s := range []*storage.Store{s, follower} {
		mustPut(t, s, 1, "a", string(old), "b", "", "other", string(value(rng, 2000)))
		must(t, s.Flush())
	}
	for name, c := range map[string]struct {
		key   string
		value []byte
		most  int
	}{
		"append 10 bytes":          {"a", append(old[:size:size], "0123456789"...), 100},
		"insert 10 bytes in front": {"a", append([]byte("0123456789"), old...), 100},
		"change 10 bytes":          {"a", slices.Concat(old[:size/2], []byte("0123456789"), old[size/2+10:]), 100},
		"remove the first half":    {"a", old[size/2:], 100},
		"copy":                     {"copy", old, 100},
		"copy over another value":  {"other", old, 100},
		"copy with a new head":     {"copy", append([]byte("revision 7"), old[10:]...), 100},
		"another value":            {"a", value(rng, size), size + 100},
	} {
		view := s.View()
		b := view.Begin()
		for _, key := range []string{"a", "b", "other"} {
			b.Get(storage.Data, []byte(key))
		}
		b.Set(storage.Data, []byte(c.key), c.value)
		b.Accept()
		data := b.Append(nil)
		if len(data) > c.most {
			t.Errorf("%s: the log takes %d bytes, want at most %d", name, len(data), c.most)
		}
		if len(b.AppendUnpatched(nil)) < len(c.value) {
			t.Errorf("%s: AppendUnpatched leaves out a part of the value", name)
		}
		if c.key != "a" {
			// Other cases need the value of a.
			must(t, follower.Merge(data, follower.Meta()))
			if got, _ := follower.View().Get([]byte(c.key)); !bytes.Equal(got, c.value) {
				t.Errorf("%s: the follower has another value", name)
			}
		}
		view.Release()
	}
}

// TestBatch_Append_AfterManyReads reads far more than a batch retains for patches.
func TestBatch_Append_AfterManyReads(t *testing.T) {
	testkit.Long(t)
	s := mustOpenMem(t)
	rng := seeds.Random(t)
	const count, size = 40, 1 << 20
	for i := range uint64(count) {
		mustPut(t, s, i+1, fmt.Sprintf("%02d", i), string(value(rng, size)))
	}
	b := begin(s)
	for key, old := range b.Scan(storage.Data, nil, nil).All() {
		if string(key) == "39" {
			b.Set(storage.Data, key, append(old[:size:size], "more"...))
		}
	}
	if got := len(b.Append(nil)); got > 100 {
		t.Errorf("the log takes %d bytes for the value that was read last", got)
	}
}

// encoded returns writes as encoded in a log entry.
func encoded(writes ...entry.Write) []byte {
	var encoder entry.WriteEncoder
	var data []byte
	for i := range writes {
		data = encoder.Append(data, &writes[i])
	}
	return data
}

func TestMerge_Refuses(t *testing.T) {
	s := mustOpenMem(t)
	rng := seeds.Random(t)
	old := value(rng, 2000)
	mustPut(t, s, 1, "a", string(old), "b", string(value(rng, 2000)))
	longest := "d" + strings.Repeat("k", quorate.KeyBytesMax)
	patch := entry.Diff([]byte("da"), old, append(old[:2000:2000], 'x'))
	same := *patch
	same.Source = nil
	largest := value(rng, core.StoredBytesMax)
	cut := encoded(entry.Write{Key: []byte("dcut"), Value: []byte("value")})
	for name, c := range map[string]struct {
		data   []byte
		source bool
	}{
		"unknown space":                    {data: encoded(entry.Write{Key: []byte("xa")})},
		"the space of Meta":                {data: encoded(entry.Write{Key: []byte("m")})},
		"a key over 4 KiB":                 {data: encoded(entry.Write{Key: []byte(longest + "k")})},
		"a value over the limit":           {data: encoded(entry.Write{Key: []byte("da"), Value: append(largest, 0)})},
		"truncated bytes":                  {data: cut[:len(cut)-1]},
		"a patch of another value":         {encoded(entry.Write{Key: []byte("db"), Patch: &same}), true},
		"a patch of a missing value":       {encoded(entry.Write{Key: []byte("dc"), Patch: &same}), true},
		"a valid write before a bad patch": {encoded(entry.Write{Key: []byte("da")}, entry.Write{Key: []byte("dc"), Patch: &same}), true},
	} {
		before := mustHash(t, s)
		err := s.Merge(c.data, storage.Meta{Index: 5, Revision: 5})
		if err == nil || errors.Is(err, entry.ErrSource) != c.source {
			t.Errorf("%s: %v", name, err)
		}
		if s.Meta().Index != 1 || mustHash(t, s) != before {
			t.Errorf("%s: the state changed", name)
		}
	}
	must(t, s.Merge(encoded(
		entry.Write{Key: []byte("da"), Patch: &same}, entry.Write{Key: []byte("dc"), Patch: patch},
		entry.Write{Key: []byte(longest), Value: largest},
	), storage.Meta{Index: 2, Revision: 2}))
	mustBeCopied(t, s)
}

// TestMerge_ClosedStore merges a patch whose old value cannot be read. That is not ErrSource, since
// it says nothing about the state.
func TestMerge_ClosedStore(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	old := value(seeds.Random(t), 2000)
	mustPut(t, s, 1, "a", string(old))
	mustClose(t, s)
	data := encoded(entry.Write{Key: []byte("da"), Patch: entry.Diff(nil, old, old)})
	if err := s.Merge(data, storage.Meta{Index: 2, Revision: 2}); err == nil || errors.Is(err, entry.ErrSource) {
		t.Errorf("Merge = %v", err)
	}
}

// FuzzMerge merges arbitrary bytes into a state. Refused bytes must not change it.
func FuzzMerge(f *testing.F) {
	old := value(seeded(1), 2000)
	f.Add(encoded(
		entry.Write{Key: []byte("dapple"), Value: []byte("red")}, entry.Write{Key: []byte("dapply"), Deleted: true},
		entry.Write{Key: []byte("rid"), Value: []byte("apply")}, entry.Write{Key: []byte("dold"), Patch: entry.Diff(nil, old, append(old, 1))},
	))
	s := mustOpenMem(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		mustPut(t, s, s.Meta().Index+1, "old", string(old))
		before := s.Meta()
		after := before
		after.Index++
		if err := s.Merge(data, after); (err == nil) != (s.Meta() == after) || err != nil && s.Meta() != before {
			t.Fatalf("%x: err = %v, and the state is at %+v after %+v", data, err, s.Meta(), before)
		}
		must(t, s.Err())
	})
}

// A patch that does not fit is left out. A renamed key keeps the value that the state has.
func TestMergeTolerating(t *testing.T) {
	s, right := mustOpenMem(t), value(seeded(1), 2000)
	flipped := bytes.Clone(right)
	flipped[1000] ^= 1
	mustPut(t, s, 1, "long", string(right), "short", "x", "old", string(right))
	patch := entry.Diff(nil, flipped, append(flipped[:2000:2000], 'a'))
	renamed := entry.Diff([]byte("dold"), flipped, flipped)
	var asked []string
	must(t, s.MergeTolerating(encoded(
		entry.Write{Key: []byte("dlong"), Patch: patch}, entry.Write{Key: []byte("dshort"), Patch: patch},
		entry.Write{Key: []byte("dwhole"), Value: []byte("y")}, entry.Write{Key: []byte("dmissing"), Patch: patch},
		entry.Write{Key: []byte("dold"), Deleted: true}, entry.Write{Key: []byte("dnew"), Patch: renamed},
	), storage.Meta{Index: 2, Revision: 2}, func(key []byte) bool {
		asked = append(asked, string(key))
		return s.Meta().Index == 1 // nothing is visible yet
	}))
	mustEqual(t, s, model{"dlong": string(right), "dnew": string(right), "dshort": "x", "dwhole": "y"})
	if len(asked) != 4 {
		t.Errorf("the patches that did not fit are %q", asked)
	}
}
