package migrate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// In release v0.1.0 all keys of a service shared one space:
//
//	old key                 old value                     today
//	ff name 00 key          a row                         name 00 key, with the same row
//	fe name 00 key          a counter, encoded as a row   the same
//	"kv" 00 key             head, revision, payload       the same key, with a row of package kv
//	any other               any                           a raw key, after core.RawPrefix
//
// A raw key could have any bytes, so the value and the tables of the service also decide what a key is.

const (
	tableTag, countersTag = 0xff, 0xfe
	tableNameMax          = 64
	rowVersion            = 1
	kvPrefix              = "kv\x00"
	// The kinds of values in a row.
	kindInt, kindUint, kindBytes = 2, 3, 5
)

// row is a key of the Data space and its value.
type row struct{ key, value []byte }

// rowConverter converts the keys that commands have written.
type rowConverter struct {
	service *quorate.Service
	renamed map[string]string // Config.RenameCounters
	// isCounters has the names in the new state, and whether each is that of counters or of a table.
	isCounters map[string]bool
}

func newRowConverter(service *quorate.Service, renamed map[string]string) *rowConverter {
	return &rowConverter{service: service, renamed: renamed, isCounters: make(map[string]bool)}
}

// convert returns the rows of the new state for an old key. They share no memory with the arguments.
func (c *rowConverter) convert(key, value []byte) ([]row, error) {
	record, isKV := kvRow(key, value)
	if isKV && bridge.Service(c.service).HasTable("kv") {
		return []row{{bytes.Clone(key), record}}, nil
	}
	value = bytes.Clone(value)
	raw := row{append([]byte(core.RawPrefix), key...), value}
	if isKV {
		// An operation may call those of package kv, or the key only looks like theirs. Both must find it.
		return []row{{bytes.Clone(key), record}, raw}, nil
	}
	name, rest, ok := cutTable(key, value)
	if !ok {
		return []row{raw}, nil
	}
	counters := key[0] == countersTag
	if counters {
		name = cmp.Or(c.renamed[name], name)
	}
	known := bridge.Service(c.service).HasTable(name)
	if !known && (!utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || isNumber(name, rest)) {
		return []row{raw}, nil
	}
	rows := []row{{slices.Concat([]byte(name), []byte{0}, rest), value}}
	if !known {
		// A command may make this table when it runs, or the key only looks like that of a table. Both must find it.
		rows = append(rows, raw)
	}
	return rows, c.use(name, counters)
}

// isNumber reports whether the parts of a key are more likely a little-endian integer below 2^32, whose lowest byte
// is the tag.
func isNumber(name string, rest []byte) bool {
	size := 1 + len(name) + 1 + len(rest)
	return len(name) <= 3 && (size == 4 || size == 8) && bytes.Count(rest, []byte{0}) == len(rest)
}

// use notes that a name is that of counters or of a table. It returns an error if it is both.
func (c *rowConverter) use(name string, counters bool) error {
	if was, used := c.isCounters[name]; used && was != counters {
		return fmt.Errorf("counters and a table are both called %[1]q, and would now share their rows: "+
			"rename the counters in the program, and migrate with --rename-counters %[1]s=NEW (Config.RenameCounters)", name)
	}
	c.isCounters[name] = counters
	return nil
}

// checkRenamed returns an error if counters cannot have one of the new names.
func checkRenamed(renamed map[string]string) error {
	var names []string
	for old, name := range renamed {
		_, taken := renamed[name]
		if name == "" || len(name) > tableNameMax || strings.Contains(name, "\x00") || taken || slices.Contains(names, name) {
			return fmt.Errorf("the counters %q cannot be renamed to %q: choose an unused name of 1 to %d bytes", old, name, tableNameMax)
		}
		names = append(names, name)
	}
	return nil
}

// cutTable splits a key that can be that of a table or of counters.
func cutTable(key, value []byte) (name string, rest []byte, ok bool) {
	if len(key) == 0 || key[0] != tableTag && key[0] != countersTag || len(value) == 0 || value[0] != rowVersion {
		return "", nil, false
	}
	before, rest, ok := bytes.Cut(key[1:], []byte{0})
	return string(before), rest, ok && len(before) > 0 && len(before) <= tableNameMax
}

// kvRow returns the row for a record of package kv, and false for any other key or value.
//
//	old    head u8 | revision uvarint | payload     head 11: an i64, little-endian; head 12: a string
//	today  01 | 03 revision uvarint | 02 varint, or 05 length uvarint and bytes
func kvRow(key, record []byte) (_ []byte, ok bool) {
	const oldInteger, oldString = 0x11, 0x12
	if !bytes.HasPrefix(key, []byte(kvPrefix)) || len(record) == 0 {
		return nil, false
	}
	revision, size := binary.Uvarint(record[1:])
	if size <= 0 {
		return nil, false
	}
	payload := record[1+size:]
	row := binary.AppendUvarint([]byte{rowVersion, kindUint}, revision)
	switch {
	case record[0] == oldInteger && len(payload) == 8:
		return binary.AppendVarint(append(row, kindInt), int64(binary.LittleEndian.Uint64(payload))), true
	case record[0] == oldString:
		return append(binary.AppendUvarint(append(row, kindBytes), uint64(len(payload))), payload...), true
	}
	return nil, false
}
