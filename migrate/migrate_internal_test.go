package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// These tests are for what takes release v0.1.0 too long to write, or needs a crash at a certain moment.

func TestSource_FindEnd(t *testing.T) {
	base := position{5, 2}
	for name, c := range map[string]struct {
		first uint64
		terms []uint64
		want  position // zero for an error
	}{
		"empty":               {0, nil, base},
		"behind the state":    {2, []uint64{1, 3}, base},
		"of another history":  {4, []uint64{1, 1, 1, 1}, base},
		"through the state":   {4, []uint64{1, 2, 3}, position{6, 3}},
		"right after a state": {6, []uint64{2, 4}, position{7, 4}},
		"with a gap":          {7, []uint64{2}, position{}},
	} {
		log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "wal", Group: oldGroup, SegmentBytes: 4 << 10})
		for i := 0; err == nil && i < len(c.terms); i++ {
			err = log.Append([]wal.Entry{{Index: c.first + uint64(i), Term: c.terms[i]}})
		}
		if err != nil {
			t.Fatal(err)
		}
		s := source{log: log, base: base}
		if got, err := s.findEnd(); got != c.want || (err != nil) != (c.want == position{}) {
			t.Errorf("%s: %v, %v; want %v", name, got, err, c.want)
		}
		s.close()
	}
}

func newReplayer(t *testing.T) *replayer {
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler), Failed: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	r := &replayer{writer: newWriter(store), service: kv.Service, state: replayState{rows: newRowConverter(kv.Service, nil)}}
	t.Cleanup(func() {
		r.release()
		store.Close()
	})
	return r
}

// replay replays an entry at some time after 1970. A call is its id or "-", its name and its arguments,
// where "_" is one that is left out.
func (r *replayer) replay(at time.Duration, texts ...string) error {
	var calls []quorate.Call
	for _, text := range texts {
		words := strings.Fields(text)
		wire := bridge.Wire{ID: quorate.CallID(strings.Trim(words[0], "-")), Name: words[1]}
		if strings.Contains(words[0], "#") {
			wire.AckedBelow = 1
		}
		for _, word := range words[2:] {
			arg := []byte(word)
			if word == "_" {
				arg = nil
			}
			wire.Args = append(wire.Args, arg)
		}
		calls = append(calls, wire.Call())
	}
	r.index++
	head := binary.LittleEndian.AppendUint64([]byte{entryVersion, 1}, uint64(at))
	return r.replayEntry(entry.AppendCalls(append(head, make([]byte, entryHeaderBytes-len(head))...), calls))
}

// expect replays an entry, and checks the length of the key "k" after it.
func (r *replayer) expect(t *testing.T, length int64, at time.Duration, calls ...string) {
	t.Helper()
	if err := r.replay(at, calls...); err != nil {
		t.Fatal(err)
	}
	got, err := kv.Length{Key: "k"}.Read(bridge.NewView(kv.Service, r.view, core.ApplyContext{Time: r.meta.Clock.Time}))
	if got != length || err != nil {
		t.Errorf("entry %d: the length is %d, %v; want %d", r.index, got, err, length)
	}
}

func TestReplay_IDs(t *testing.T) {
	r := newReplayer(t)
	r.expect(t, 2, time.Second, "a APPEND k x", "s#1 APPEND k x", "a APPEND k x", "s#1 APPEND k x")
	r.meta.CachedReplies += repliesMax
	r.expect(t, 3, time.Minute, "b APPEND k x", "s#2 APPEND k x", "- APPEND k x") // ids are refused
	r.meta.CachedReplies -= repliesMax
	r.expect(t, 3, time.Hour, "a APPEND k x")
	r.expect(t, 5, 2*time.Hour, "a APPEND k x", "s#1 APPEND k x") // both were evicted
	if r.meta.CachedReplies != 1 || r.meta.Sessions != 2 {
		t.Errorf("%d replies and %d keys of sessions", r.meta.CachedReplies, r.meta.Sessions)
	}
}

func TestReplay_FullEntry(t *testing.T) {
	testkit.Long(t)
	r := newReplayer(t)
	r.expect(t, 700_000, 1, "- SETRANGE k 699999 x")
	r.expect(t, 700_048, 1, slices.Repeat([]string{"- APPEND k x"}, 60)...) // 48 of them write 32 MiB
	r.expect(t, 1<<20, 1, "- SETRANGE k 1048575 x")
	if err := r.replay(1, slices.Repeat([]string{"- SETRANGE k 0 x"}, 33)...); !errors.Is(err, errUndecided) {
		t.Errorf("right at the limit: %v", err)
	}
}

func TestReplay_KVExpiresAtWholeMilliseconds(t *testing.T) {
	r := newReplayer(t)
	r.expect(t, 1, 1900*time.Microsecond, "- PUT k x 1")
	r.expect(t, 2, 2100*time.Microsecond, "- CAS k xx")
}

// Today such an expiry is refused, but the old release has deleted the key.
func TestReplay_KVExpiryInSeconds(t *testing.T) {
	const now = 56 * 365 * 24 * time.Hour
	r := newReplayer(t)
	r.expect(t, 1, now, "- PUT k x")
	r.expect(t, 0, now, "- EXPIRE k _ 1830000000")
}

func TestReplay_Flush(t *testing.T) {
	testkit.Long(t)
	r := newReplayer(t)
	// With their prefix, 1,024 of the longest keys have 4 MiB. "k" comes right after them.
	calls := []string{"- PUT k x"}
	for i := range 1024 {
		calls = append(calls, fmt.Sprintf("- PUT %04093d x", i))
	}
	r.expect(t, 1, 1, append(calls, "- FLUSH")...)
	r.expect(t, 0, 1, "- FLUSH")
}

func TestVerifyState(t *testing.T) {
	r := newReplayer(t)
	r.batch.Set(storage.Data, []byte("a"), []byte("1"))
	if err := r.commit(); err != nil {
		t.Fatal(err)
	}
	for _, written := range [][]string{{"1"}, {"2"}, {"1", "1"}, {}} {
		var want digest
		for _, value := range written {
			want.add(storage.Data, []byte("a"), []byte(value))
		}
		if err := verifyState(t.Context(), r.store, want, func(string, int64, int64) {}); (err == nil) != slices.Equal(written, []string{"1"}) {
			t.Errorf("%v were written: %v", written, err)
		}
	}
}

// A raw key stays readable even if it looks like a row of a table, or like a record of package kv.
func TestRowConverter_RawKeysThatLookLikeRows(t *testing.T) {
	c := newRowConverter(quorate.Define("raw"), nil)
	keys := map[string]string{"kv\x00name": "\x12\x03ann"}
	for id := range uint32(1 << 16) {
		if byte(id) >= countersTag {
			keys[string(binary.LittleEndian.AppendUint32(nil, id))] = "\x01"
			keys[string(binary.LittleEndian.AppendUint64(nil, uint64(id)))] = "\x01"
		}
	}
	written := make(map[string]bool)
	for key, value := range keys {
		rows, err := c.convert([]byte(key), []byte(value))
		if err != nil || string(rows[len(rows)-1].key) != core.RawPrefix+key || string(rows[len(rows)-1].value) != value {
			t.Fatalf("%q becomes %q, %v", key, rows, err)
		}
		if written[string(rows[0].key)] {
			t.Fatalf("%q becomes %q, as another key does", key, rows[0].key)
		}
		written[string(rows[0].key)] = true
	}
}
