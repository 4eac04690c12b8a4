package leaderjob

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/sys/platform"
)

// crashDisk is the data directory of a node, on which processes visit one row each.
type crashDisk struct{ vfs.FS }

// visit reports whether a new process refuses a row. If it does not, the process ends in the function, or else stops cleanly.
// row is "key=value", or the value under the key "key".
func (d crashDisk) visit(program uint64, row string, crashes bool, peers ...mark) (refused bool) {
	c := openCrashLog(platform.Platform{FS: d}, "", program, slog.New(slog.DiscardHandler))
	c.peers = peers
	c.gather()
	guard := newRowGuard(core.Fill{}, c, nil)
	defer func() {
		if recover() == nil {
			guard.End()
			c.close()
		}
	}()
	key, value, hasKey := strings.Cut(row, "=")
	if !hasKey {
		key, value = "key", row
	}
	return guard.Visit([]byte(key), []byte(value), func() {
		if crashes {
			panic("the process ends")
		}
	}) != nil
}

func TestCrashLog_RefusesARowAfterTwoCrashes(t *testing.T) {
	d := crashDisk{vfs.NewMem()}
	for i, step := range []struct {
		program          uint64
		row              string
		crashes, refused bool
	}{
		{1, "killed", true, false}, {1, "killed", false, false}, {1, "killed", true, false}, {1, "killed", false, false},
		{1, "bad", true, false}, {1, "bad", true, false}, {1, "bad", true, true}, {1, "repaired", false, false}, {1, "bad", true, true},
		{2, "bad", false, false},
	} {
		if refused := d.visit(step.program, step.row, step.crashes); refused != step.refused {
			t.Errorf("step %d, %+v: refused is %v", i, step, refused)
		}
	}
	if files, _ := d.List(""); len(files) > 0 {
		t.Errorf("a clean stop without marks has left %q", files)
	}
}

func TestCrashLog_CountsTheMarksOfOtherNodes(t *testing.T) {
	d, bad := crashDisk{vfs.NewMem()}, markOf(workOf(core.Fill{}), []byte("key"), []byte("bad"))
	if !d.visit(1, "bad", true, bad, bad) || d.visit(1, "bad", true, bad) || !d.visit(1, "bad", true, bad) {
		t.Error("a row is not refused at exactly two marks")
	}
}

func TestCrashLog_RowThatChangesBetweenCrashes_IsRefused(t *testing.T) {
	d := crashDisk{vfs.NewMem()}
	for i, want := range []bool{false, false, false, true, true} {
		if refused := d.visit(1, fmt.Sprint("busy=", i), true); refused != want {
			t.Errorf("after %d changes, refused is %v", i, refused)
		}
	}
	if d.visit(1, "other=0", false) || d.visit(2, "busy=0", false) {
		t.Error("another row, or another program, is refused")
	}
}

func TestCrashLog_ManyKills_KeepARefusal(t *testing.T) {
	d := crashDisk{vfs.NewMem()}
	for i := range crashedValuesMax {
		d.visit(1, fmt.Sprint("busy=", i), true)
	}
	for _, row := range []string{"bad", "worse"} {
		d.visit(1, row, true)
		d.visit(1, row, true)
		for i := range 3 * crashSlots {
			d.visit(1, fmt.Sprint(row, i, "=killed"), true)
		}
	}
	if !d.visit(1, "bad", true) || !d.visit(1, "worse", true) || !d.visit(1, "busy=again", true) {
		t.Error("a row is tried again")
	}
}
