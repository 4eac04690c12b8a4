package fault

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// archiveRows holds the rows that faults damage. No workload reads them, because a node may answer wrongly until it has
// found its damage.
var archiveRows = quorate.NewTable[int, []byte]("archive")

const archiveCount, archiveRowBytes = 12, 4 << 10

// The rows that are damaged. They lie in different blocks of a file. Only appendedRow changes after it was stored.
const flippedRow, missingRow, appendedRow, rottenRow = 2, 4, 6, 8

// archiveRow returns the content with which a row of archiveRows is stored.
func archiveRow(key int) []byte { return draw.Bytes(-1-key, archiveRowBytes) }

// archive is what the clients know of archiveRows.
type archive struct {
	// stored is set before the first fault.
	stored bool
	// appends has the appendOutcome of each line that was sent for appendedRow.
	appends sync.Map
}

func storeArchive(a *feature.Actor) {
	state := world.StateOf[archive](a.World)
	if state.stored {
		return
	}
	state.stored = true
	for key := range archiveCount {
		a.MustUpdate("store the archive", func(tx *quorate.Tx) error {
			archiveRows.Put(tx, key, archiveRow(key))
			return nil
		})
	}
}

// appendLine appends to appendedRow. The row is large, so the log has only a patch of the leader's value.
type appendLine struct{ Line string }

func (c appendLine) Apply(tx *quorate.Tx) (bool, error) {
	row, _ := archiveRows.Get(tx, appendedRow)
	archiveRows.Put(tx, appendedRow, append(bytes.Clone(row), c.Line...))
	return true, nil
}

// appendOutcome is how often a line must be in appendedRow.
type appendOutcome struct{ least, most int }

// appendToArchive sends one appendLine, and records its outcome.
func appendToArchive(a *feature.Actor) {
	ctx, cancel := context.WithTimeout(a.Ctx, 5*time.Second)
	defer cancel()
	id := a.NewID()
	line, outcome := fmt.Sprintf("<%s>", id), appendOutcome{}
	switch _, err := quorate.Do(ctx, a.Program().Client, appendLine{line}, quorate.Once(id)); {
	case err == nil:
		outcome = appendOutcome{1, 1}
	case quorate.OutcomeUnknown(err):
		outcome = appendOutcome{0, 1}
	}
	world.StateOf[archive](a.World).appends.Store(line, outcome)
}

// ArchiveFaults is how the archive of a node differs from what the clients have stored.
type ArchiveFaults struct {
	// Rows lists the keys of rows that are wrong, missing or extra, and Appends the lines that are lost or repeated.
	Rows    []int
	Appends []string
}

func (state *archive) compare(view *quorate.View) (faults ArchiveFaults) {
	rows := make(map[int][]byte)
	for key, row := range archiveRows.Range(view) {
		rows[key] = row
		if key < 0 || key >= archiveCount {
			faults.Rows = append(faults.Rows, key)
		}
	}
	for line, outcome := range state.appends.Range {
		text, want := []byte(line.(string)), outcome.(appendOutcome)
		if count := bytes.Count(rows[appendedRow], text); count < want.least || count > want.most {
			faults.Appends = append(faults.Appends, string(text))
		}
		rows[appendedRow] = bytes.ReplaceAll(rows[appendedRow], text, nil)
	}
	for key := range archiveCount {
		if !bytes.Equal(rows[key], archiveRow(key)) {
			faults.Rows = append(faults.Rows, key)
		}
	}
	return faults
}

// ReadArchive compares the archive in the state of a node with what the clients have stored.
func ReadArchive(p *world.Machine) (faults ArchiveFaults, err error) {
	state, l := world.StateOf[archive](p.World), p.Running()
	if l == nil {
		return faults, fmt.Errorf("n%d is down", p.Index)
	}
	if !state.stored {
		return faults, nil
	}
	err = l.Node.View(p.World.Ctx, func(view *quorate.View) error {
		faults = state.compare(view)
		return nil
	})
	return faults, err
}

// findRow returns the position of the middle of a row of archiveRows in a table, or -1.
func findRow(fs vfs.FS, path string, key int) int64 {
	data, _ := disk.ReadAll(fs, path) // a running node may have just deleted it
	return int64(bytes.Index(data, archiveRow(key)[archiveRowBytes/2:][:32]))
}
