package rowtool

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/values"
)

// linksTable is the table under which exported rows have the links of package schema, with the old end as stored_key and
// the new end as stored_row. Older releases keep such lines as the rows of an unknown table.
const linksTable = "quorate.links"

// ExportRows calls write with a line of JSON for each row of the state, in the order of the tables and their keys.
func ExportRows(view *core.Handle, write func(line []byte) error) error {
	for _, prefix := range []string{core.RawPrefix, ""} {
		if err := exportPrefix(view, prefix, true, write); err != nil {
			return err
		}
	}
	for from, to := range core.Links(view) {
		if err := write(appendLink(nil, from, to)); err != nil {
			return err
		}
	}
	return nil
}

// ExportTables is ExportRows for some tables. It reads no others, except those from which a migration moves rows into them.
func ExportTables(view *core.Handle, names []string, write func(line []byte) error) error {
	s, known := view.Service(), exportedTables(view)
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	for _, name := range names {
		if !slices.Contains(known, name) {
			return core.Errorf(core.CodeNotFound, "there is no table %.64q; the tables are %q", name, known)
		}
	}
	_, retired := core.TableNames(s)
	for _, name := range names {
		sources := []string{name}
		for _, old := range retired {
			if core.LayoutOf(s, old).MovesTo == name {
				sources = append(sources, old)
			}
		}
		for _, source := range sources {
			if err := exportPrefix(view, source+"\x00", false, write); err != nil {
				return err
			}
		}
	}
	return nil
}

// exportedTables returns the sorted names of the tables of the service, and of the other tables whose rows an export has.
func exportedTables(view *core.Handle) []string {
	names, _ := core.TableNames(view.Service())
	for _, name := range core.StoredTableNames(view) {
		if core.LayoutOf(view.Service(), name).MovesTo == "" {
			names = append(names, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// exportPrefix exports the rows that core.ScanState yields. With links, a moved row may follow a line with its link.
func exportPrefix(view *core.Handle, prefix string, links bool, write func(line []byte) error) error {
	var line []byte
	t := tableOf(view.Service(), strings.TrimSuffix(core.RawPrefix, "\x00"))
	var direct *directLines // of t
	noted := false          // a line has the shape of t
	for stateKey, stored := range core.ScanState(view, prefix) {
		if !bytes.HasPrefix(stateKey, []byte(t.Prefix)) {
			name, _, found := strings.Cut(string(stateKey), "\x00")
			if t = tableOf(view.Service(), name); !found || !t.HasValidName() {
				return core.Errorf(core.CodeInternal, "the key %.64q belongs to no table", stateKey)
			}
			direct, noted = t.directLines(rowjson.ForExport), false
		}
		row := core.Row{Table: t.Name, Key: stateKey, Stored: stored, Expiry: core.ExpiryOf(view, stateKey)}
		written := false
		if !t.Retired {
			line, written = direct.append(line[:0], stateKey, stored, row.Expiry)
		}
		if !written {
			line = t.appendExported(line[:0], view, row, links)
		}
		if len(line) == 0 { // the row is dropped
			continue
		}
		if !noted && !t.Retired {
			line, noted = t.withShapeNote(line)
		}
		if err := write(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// appendExported appends a row as it will be after all migrations, or nothing if they drop it. A row that they fail on keeps its
// table and its version, so that it can be corrected, and does not withhold the other rows of a backup.
func (t *table) appendExported(dst []byte, view *core.Handle, row core.Row, links bool) []byte {
	if t.isDropped() {
		if stage, _ := schema.StageOf(view.State(), schema.TableKey(t.Name)); stage == schema.Retiring {
			return dst // a part of the table is deleted already
		}
		return untypedTable(t.Name).appendRow(dst, row.Key, row.Stored, row.Expiry, rowjson.ForExport)
	}
	migrated, linked, err := core.Migrated(view, row)
	switch {
	case err != nil:
		typed, stored, _ := t.readable(row.Stored)
		return typed.appendRow(dst, row.Key, stored, row.Expiry, rowjson.ForExport)
	case migrated.Stored == nil && row.Stored != nil:
		return dst
	case linked && links:
		dst = appendLink(dst, row.Key, migrated.Key)
	}
	if t.Retired {
		t = tableOf(view.Service(), migrated.Table)
	}
	return t.appendRow(dst, migrated.Key, migrated.Stored, row.Expiry, rowjson.ForExport)
}

// appendLink appends the line of a link, with its line feed.
func appendLink(dst, from, to []byte) []byte {
	dst = fmt.Appendf(dst, `{"table":%q`, linksTable)
	return append(rowjson.Untyped{}.AppendLine(dst, from, to, rowjson.ForExport), "}\n"...)
}

// appendRow appends a row, which has the version of the table, as a JSON object.
func (t *table) appendRow(dst, stateKey, stored []byte, expires time.Time, p rowjson.Purpose) []byte {
	if t.Version > 1 {
		_, stored = codec.SplitVersion(stored)
	}
	if p == rowjson.ForExport && t.Indirect {
		p = rowjson.ForExportOfParts
	}
	return endLine(t.json.AppendLine(t.beginLine(dst), stateKey[len(t.Prefix):], stored, p), expires)
}

// beginLine appends the fields with which the line of each row begins.
func (t *table) beginLine(dst []byte) []byte {
	dst = appendText(append(dst, `{"table":`...), t.Name)
	if t.Version > 1 {
		dst = fmt.Appendf(dst, `,"version":%d`, t.Version)
	}
	return dst
}

func endLine(dst []byte, expires time.Time) []byte {
	if !expires.IsZero() {
		dst = append(expires.AppendFormat(append(dst, `,"expires":"`...), time.RFC3339Nano), '"')
	}
	return append(dst, '}')
}

func appendText(dst []byte, text string) []byte {
	dst, _ = values.Bytes(text).AppendJSON(dst) // any bytes have JSON
	return dst
}

// directLines writes the lines of the rows that need neither a conversion nor a test of their JSON: see rowjson.Direct.
type directLines struct {
	table *table
	head  []byte
	json  *rowjson.Direct
}

// directLines returns nil if the table has no such rows.
func (t *table) directLines(p rowjson.Purpose) *directLines {
	direct := rowjson.NewDirect(t.json, p)
	if direct == nil {
		return nil
	}
	return &directLines{t, t.beginLine(nil), direct}
}

// append appends what appendRow would, and reports whether it could. d may be nil.
func (d *directLines) append(dst, stateKey, stored []byte, expires time.Time) (line []byte, written bool) {
	if d == nil {
		return dst, false
	}
	version, row := codec.SplitVersion(stored)
	if version != d.table.Version {
		return dst, false
	}
	if line, written = d.json.AppendLine(append(dst, d.head...), stateKey[len(d.table.Prefix):], row); !written {
		return dst, false
	}
	return endLine(line, expires), true
}
