package incident

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
)

// damageRow changes damagedKey on the stopped victim.
func (in *incident) damageRow() {
	fs, value := in.victim.CurrentDisk(), firstValue(rowCount-1)
	change := map[wrongRow]disk.RowChange{wrongValue: disk.FlipValue(value, in.wrongByte), missingRow: disk.LoseRow, extraRow: disk.AddRow}
	found, err := disk.ChangeRow(fs, disk.StateFolders(fs)[0], value, change[in.story.Row])
	if !found || err != nil {
		in.Fail("simulator", "change a row of %s: found %v, %v", in.victim.name(), found, err)
	}
	in.LogEvent("%s has a %s (byte %d)", in.victim.name(), in.story.Row, in.wrongByte)
}

// damageFile damages any byte of any file of the victim.
func (in *incident) damageFile() {
	fs := in.victim.CurrentDisk()
	file, at := in.chooseByte()
	var err error
	in.victim.Hardware.Damaged.Store(true)
	in.victim.ran = in.victim.node != nil
	if in.file, err = disk.DamageFile(fs, in.story.File, file, at, draw.Pick(in.random, in.random.IntN(8), in.random.IntN(3))); err != nil {
		in.Fail("simulator", "damage %s of %s: %v", file, in.victim.name(), err)
		return
	}
	in.LogEvent("%s has %v", in.victim.name(), in.file)
}

// jsonNumber matches a field up to the first digit of its number.
var jsonNumber = regexp.MustCompile(`": ?[0-9]`)

// chooseByte chooses a kind of file first, so that the many tables do not crowd out the small files. Most of a log segment is
// unused, so the records get further chances, and above all the last entry.
func (in *incident) chooseByte() (file string, at int64) {
	fs := in.victim.CurrentDisk()
	records, _ := disk.RecordPositions(fs) // without them, only files are chosen
	entries := slices.DeleteFunc(slices.Clone(records), func(r disk.RecordPosition) bool { return r.Entry.Index == 0 })
	if len(entries) > 0 && in.random.IntN(3) == 0 {
		r := draw.Pick(in.random, entries[len(entries)-1], entries[len(entries)-1], records[len(records)-1], draw.Pick(in.random, records...))
		return r.Path, r.Offset + in.random.Int64N(r.Bytes)
	}
	sizes, byKind := make(map[string]int64), make(map[string][]string)
	for _, file := range slices.Sorted(maps.Keys(disk.List(fs))) {
		if info, err := fs.Stat(file); err == nil && (info.Size() > 0 || in.story.File == disk.Missing) {
			kind := strings.Trim(path.Base(file), "0123456789")
			sizes[file], byKind[kind] = info.Size(), append(byKind[kind], file)
		}
	}
	file = draw.Pick(in.random, byKind[draw.Pick(in.random, slices.Sorted(maps.Keys(byKind))...)]...)
	size := max(sizes[file], 1)
	if text, _ := disk.ReadAll(fs, file); strings.HasSuffix(file, ".json") && in.random.IntN(2) == 0 {
		if numbers := jsonNumber.FindAllIndex(text, -1); len(numbers) > 0 { // most other damage only breaks the syntax
			return file, int64(draw.Pick(in.random, numbers...)[1] - 1)
		}
	}
	return file, draw.Pick(in.random, in.random.Int64N(size), in.random.Int64N(size), in.random.Int64N(min(size, 64)))
}
