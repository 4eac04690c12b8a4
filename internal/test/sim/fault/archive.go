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

// archiveRows holds the rows that faults damage. Only those faults use them, because a node may answer wrongly until it has
// found its wrong contents.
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

// getRow reads a row of archiveRows.
type getRow struct{ Key int }

func (q getRow) Read(view *quorate.View) ([]byte, error) {
	row, _ := archiveRows.Get(view, q.Key)
	return row, nil
}

// answeredRow is the answer to a read of a row that may be damaged.
type answeredRow struct {
	Key   int
	Right bool
	// Changed means that a node may have had wrong contents in that row during the read.
	Changed bool
}

var answerCheck = feature.NewCheck(feature.Check[answeredRow]{
	Name: "damaged-read", Promise: 11, Rule: "only wrong contents cause a wrong answer, and only until their repair",
	Holds: func(e answeredRow) bool { return e.Right || e.Changed }, Sound: answeredRow{Right: true},
})

// readFromArchive reads a row that never changes, and checks the answer if there is one.
func readFromArchive(a *feature.Actor, key int) {
	ctx, cancel := context.WithTimeout(a.Ctx, 5*time.Second)
	defer cancel()
	if row, err := quorate.Ask(ctx, a.Program().Client, getRow{key}); err == nil {
		changed := a.HasInjury(func(i *world.Injury) bool { return i.IsContents() && i.Row == key && (i.IsRecent() || i.Copied.Load()) })
		answerCheck.On(a.World, answeredRow{key, bytes.Equal(row, archiveRow(key)), changed})
	}
}

// mendRow overwrites a row of archiveRows with its right value. For appendedRow, that has the lines which the leader has, and
// some more. It deletes an extra row.
type mendRow struct {
	Key   int
	Lines []string
}

func (c mendRow) Apply(tx *quorate.Tx) (bool, error) {
	row := archiveRow(c.Key)
	if c.Key == appendedRow {
		old, _ := archiveRows.Get(tx, appendedRow)
		row = append(row, old[archiveRowBytes:]...)
		for _, line := range c.Lines {
			if !bytes.Contains(row, []byte(line)) {
				row = append(row, line...)
			}
		}
	}
	archiveRows.Overwrite(tx, c.Key, row)
	if c.Key == archiveCount { // only now does the leader have it for sure
		archiveRows.Delete(tx, c.Key)
	}
	return true, nil
}

// acknowledgedLines returns the lines that appendedRow must have.
func acknowledgedLines(w *world.World) (lines []string) {
	for line, outcome := range world.StateOf[archive](w).appends.Range {
		if outcome.(appendOutcome).least > 0 {
			lines = append(lines, line.(string))
		}
	}
	return lines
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
	ctx, cancel := context.WithTimeout(p.World.Ctx, 5*time.Second)
	defer cancel()
	err = l.Node.View(ctx, func(view *quorate.View) error {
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
