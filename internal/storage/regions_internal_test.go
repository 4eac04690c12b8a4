package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/types/index"
)

// Rows are written in order, and each flush also has the position of a fill, and Meta.
func TestRegions_RowsInOrderAreRewrittenOnce(t *testing.T) {
	const flushes, rows, rowBytes = 30, 50, 1000
	rewritten := func(stateBytes int64) (bytes uint64) {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			s.tableBytes.Store(stateBytes)
			random := rand.NewChaCha8([32]byte{})
			for flush := range flushes {
				position := fullKey(Data, []byte(index.Prefix+"t"))
				all := []write{{key: position, hash: s.seed.Hash(position), value: fmt.Append(nil, flush)}}
				for row := range rows {
					key, value := fmt.Appendf(nil, "dorders\x00%08d", flush*rows+row), make([]byte, rowBytes)
					_, _ = random.Read(value) // never fails
					all = append(all, write{key: key, hash: s.seed.Hash(key), value: value})
				}
				if err := errors.Join(s.commit(all, Meta{Index: s.Meta().Index + 1}), s.Flush()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			bytes = s.db.Metrics().Total().TableBytesCompacted
		})
		return bytes
	}
	const written = flushes * rows * rowBytes
	if without, with := rewritten(0), rewritten(regionsBytesMin); without < 2*written || with > written*11/10 {
		t.Errorf("for %d bytes of rows, compactions wrote %d bytes without regions, and %d with them", written, without, with)
	}
}
