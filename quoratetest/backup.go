package quoratetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/node"
)

// CheckBackup rehearses a release on real data, in a backup or a file of exported rows:
//
//	func TestUpgrade(t *testing.T) { quoratetest.CheckBackup(t, service, "prod.qbk") }
//
// It fails t if a node would refuse the data, if a migration or a backfill fails for a row, if the function of an index fails or
// has changed, or if a unique index has duplicates. The message names the table and the rows. An omitted table with rows is only
// in the log of t. The file is unpacked into t.TempDir, and is not changed.
func CheckBackup(t testing.TB, service *quorate.Service, path string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Errorf("service %s: read the backup: %v", service.Name(), err)
		return
	}
	defer file.Close()
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	if _, err := node.CheckBackup(t.Context(), service, node.Config{Dir: t.TempDir(), Log: log}, file); err != nil {
		t.Errorf("service %s cannot run on %s: %v", service.Name(), path, err)
	}
}

// OpenBackup is NewLocal with the rows of a backup, or of a file of exported rows, converted by the migrations of the service:
//
//	db := quoratetest.OpenBackup(t, service, "prod.qbk")
//
// Its clock stands at the time of the backup, so nothing expires or becomes due until Advance. Rows without a first line have the
// time of NewLocal. It has no users and no cached replies, runs no function of quorate.OnRestore, and does not change the file.
func OpenBackup(t testing.TB, service *quorate.Service, path string) *Local {
	t.Helper()
	c := emptyLocal(t, service)
	rows, err := openRows(t, service, path)
	if err == nil {
		defer rows.Close()
		err = c.load(textfile.NewRecords(rows, bulk.LineBytesMax))
	}
	if err != nil {
		t.Fatalf("service %s: open the backup %s: %v", service.Name(), path, err)
	}
	c.log.skipped = c.machine.Meta().Index
	c.begin()
	return c
}

// openRows returns a file with the exported rows of a backup.
func openRows(t testing.TB, service *quorate.Service, path string) (*os.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	head := make([]byte, 4<<10)
	if n, _ := file.ReadAt(head, 0); textfile.IsJSON(head[:n]) { // the next read reports an error
		return file, nil
	}
	defer file.Close()
	rows, err := os.Create(filepath.Join(t.TempDir(), "rows.jsonl"))
	if err != nil {
		return nil, err
	}
	if err = node.ExportRows(service, node.Config{Dir: t.TempDir(), Log: errorLog(t)}, file, rows); err == nil {
		_, err = rows.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return rows, nil
}

// loadRowsMax and loadBytesMax end a transaction of load, far below the limits of a call.
const loadRowsMax, loadBytesMax = 256, 256 << 10

// load stores exported rows in a state that has had no entry. No trigger sees a part of them.
func (c *Local) load(records *textfile.Records) error {
	stamp := logtime.Stamp{Time: 1, Term: 1, Offset: offset}
	line, err := records.Next()
	var header struct {
		Table    string
		Revision uint64
		Lineage  []struct{ When time.Time }
	}
	if err == nil && json.Unmarshal(line, &header) == nil && header.Table == "" {
		if n := len(header.Lineage); n > 0 {
			stamp.Time = max(stamp.Time, stamp.Time.Add(header.Lineage[n-1].When.Sub(startTime)))
		}
		line, err = records.Next()
	}
	// Rows may hold revisions, such as fencing tokens, which later ones must exceed.
	if _, err := c.machine.Merge([]statemachine.Entry{{Index: 1, Term: 1, Data: statemachine.NoOpAfterGap(1, header.Revision)}}); err != nil {
		return err
	}
	for more := true; more; stamp.Time++ {
		var batch [][]byte
		for size := 0; err == nil && len(batch) < loadRowsMax && size < loadBytesMax; line, err = records.Next() {
			batch, size = append(batch, bytes.Clone(line)), size+len(line)
		}
		if more = err == nil; !more && err != io.EOF {
			return err
		}
		store := bridge.Function(c.service, func(tx *quorate.Tx) error { return c.storeRows(tx, batch, !more) })
		if err := c.machine.ApplyAlone(stamp, store); err != nil {
			return err
		}
	}
	return nil
}

func (c *Local) storeRows(tx *quorate.Tx, lines [][]byte, isLast bool) error {
	for _, line := range lines {
		if err := rowtool.ImportRow(bridge.Handle(&tx.View), line); err != nil && !errors.Is(err, core.ErrExpired) && !errors.Is(err, core.ErrNoRow) {
			return fmt.Errorf("%.100s: %v", line, err)
		}
	}
	if isLast {
		state, _ := bridge.StateOf(tx)
		schema.RecordImported(state, c.machine.Release())
	}
	return nil
}
