// Package sqlscript prints tables as a script of SQL, which the shells sqlite3 and psql both read. It runs no SQL.
//
// The script is one transaction, and its last line is Commit. So a script that breaks off changes nothing. No text of a user
// begins a line, where a shell would look for its own commands.
//
// Where the two dialects differ, the script uses their comments. Those of PostgreSQL nest, and those of SQLite do not:
//
//	/* /* */ only SQLite reads this -- */ only PostgreSQL reads the rest of the line
package sqlscript

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Commit is the last line of a complete script.
const Commit = "COMMIT;"

// preamble makes each shell stop at its first error, and read the literals as they are meant.
const preamble = `/* /* */
.bail on
-- */ \set ON_ERROR_STOP on
/* /* */ -- */ \set QUIET on
/* /* */ -- */ SET client_encoding = 'UTF8';
/* /* */ -- */ SET standard_conforming_strings = on;
BEGIN;
/* /* */ -- */ SET LOCAL client_min_messages = warning;
/* /* */ -- */ SET LOCAL TIME ZONE 'UTC';`

// expiresColumn is the last column of each table. It also marks the tables that a script may replace.
const expiresColumn = "quorate_expires"

// statementBytes is the size from which an INSERT takes no further row.
const statementBytes = 64 << 10

// Write yields the lines of a script with some tables, or with all that the user may read. A line is valid until yield returns.
// Write runs inside core.RunView.
func Write(view *core.Handle, tables []string, yield func(line []byte) bool) error {
	known := core.RowTables(view.Service())
	for _, name := range tables {
		if !slices.Contains(known, name) {
			return core.Errorf(core.CodeNotFound, "there is no table %.64q in service %s; its tables are %q", name, view.Service().Name(), known)
		}
	}
	// All names are taken in the same order, so the name of a table does not depend on which others the script has.
	taken := make(names)
	var selected []*table
	for _, name := range known {
		t := &table{Layout: core.LayoutOf(view.Service(), name), sqlName: taken.take(name)}
		if len(tables) > 0 && !slices.Contains(tables, name) || len(tables) == 0 && !core.MayList(view, &t.Layout) {
			continue
		}
		if err := t.open(view); err != nil {
			return err
		}
		selected = append(selected, t)
	}
	if !yieldLines(preamble, yield) {
		return nil
	}
	for _, t := range selected {
		if more, err := t.write(yield); err != nil || !more {
			return err
		}
	}
	yield([]byte(Commit))
	return nil
}

func yieldLines(text string, yield func([]byte) bool) bool {
	for line := range strings.SplitSeq(text, "\n") {
		if !yield([]byte(line)) {
			return false
		}
	}
	return true
}

// table is a table of a script.
type table struct {
	core.Layout
	sqlName string
	scan    *core.StoredScan
	// key and row are the variables from which the columns read.
	key, row               reflect.Value
	keyColumns, rowColumns []column
}

func (t *table) open(view *core.Handle) (err error) {
	if t.RowType == nil {
		return core.Errorf(core.CodeInvalid, "the types of table %q are not known: list it in quorate.Define", t.Name)
	}
	t.key, t.row = reflect.New(t.KeyType).Elem(), reflect.New(t.RowType).Elem()
	t.keyColumns, t.rowColumns = partColumns("key", t.KeyType), partColumns("value", t.RowType)
	if t.Record {
		t.rowColumns = recordColumns()
	}
	taken := names{expiresColumn: true, "tableoid": true, "xmin": true, "xmax": true, "cmin": true, "cmax": true, "ctid": true} // of PostgreSQL
	for i := range t.rowColumns {
		t.rowColumns[i].name = taken.take(t.rowColumns[i].name)
	}
	for i, c := range t.keyColumns {
		if taken[strings.ToLower(c.name)] {
			c.name = "key_" + c.name
		}
		t.keyColumns[i].name = taken.take(c.name)
	}
	t.scan, err = core.NewStoredScan(view, &t.Layout, nil, false)
	return err
}

// definition returns the statements that create the table. They fail if the database has a table of that name which no script has made.
func (t *table) definition() string {
	text := fmt.Sprintf("CREATE TABLE IF NOT EXISTS %[1]s (%[2]s timestamptz);\nDELETE FROM %[1]s WHERE %[1]s.%[2]s IS NULL AND 1 = 0;\n"+
		"DROP TABLE %[1]s;\nCREATE TABLE %[1]s (\n", t.sqlName, expiresColumn)
	for _, c := range slices.Concat(t.keyColumns, t.rowColumns) {
		text += "  " + c.name + " " + c.sqlType + ",\n"
	}
	return text + "  " + expiresColumn + " timestamptz\n);"
}

// write yields the lines of the table, and reports whether yield wants more.
func (t *table) write(yield func([]byte) bool) (more bool, err error) {
	if !yieldLines(t.definition(), yield) {
		return false, nil
	}
	var line []byte
	size := 0 // of the open statement
	for _, row := range t.scan.Rows {
		if size == 0 {
			line = append(line[:0], "INSERT INTO "+t.sqlName+" VALUES ("...)
		} else {
			line = append(line[:0], ",("...)
		}
		if line, err = t.appendValues(line, row); err != nil {
			return false, core.Errorf(core.CodeFailed, "%s cannot be written in SQL, and leaving it out would give wrong answers: %v", t.RowName(row.Key), err)
		}
		if size += len(line); size >= statementBytes {
			line, size = append(line, ';'), 0
		}
		if !yield(line) {
			return false, nil
		}
	}
	return size == 0 || yield([]byte(";")), nil
}

// appendValues appends the values of a row, and the closing parenthesis.
func (t *table) appendValues(dst []byte, row core.Row) (_ []byte, err error) {
	defer gotype.Recover(&err)
	t.key.SetZero()
	t.row.SetZero()
	if rest, ok := t.Key.Read(t.key, row.Key[len(t.Prefix):]); !ok || len(rest) > 0 {
		return nil, fmt.Errorf("its key is not a %s", t.KeyType)
	}
	version, stored := codec.SplitVersion(row.Stored)
	if version != t.Version {
		return nil, fmt.Errorf("it has version %d, and is not converted: see status", version)
	}
	if err := t.Row.Read(new(codec.Reader), stored, t.row); err != nil {
		return nil, fmt.Errorf("it is not a %s", t.RowType)
	}
	// A marshaler could show a hidden field.
	if err := cmp.Or(gotype.ClearHidden(t.key), gotype.ClearHidden(t.row)); err != nil {
		return nil, err
	}
	for _, c := range t.keyColumns {
		dst = append(c.append(dst, t.key), ',')
	}
	for _, c := range t.rowColumns {
		dst = append(c.append(dst, t.row), ',')
	}
	if row.Expiry.IsZero() {
		return append(dst, "NULL)"...), nil
	}
	return append(appendText(dst, timeText(row.Expiry)), ')'), nil
}

// names is the identifiers that are taken, in lower case: SQLite ignores case.
type names map[string]bool

// nameBytesMax is where PostgreSQL cuts an identifier.
const nameBytesMax = 63

// take returns a quoted identifier that is like a name, and that both databases accept and tell from the others.
func (taken names) take(name string) string {
	name = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, name)
	if lower := strings.ToLower(name); strings.HasPrefix(lower, "sqlite_") || strings.HasPrefix(lower, "pg_") { // the tables of the databases
		name = "_" + name
	}
	for number := 1; ; number++ {
		suffix := ""
		if number > 1 {
			suffix = fmt.Sprint("_", number)
		}
		unique := strings.ToValidUTF8(name[:min(len(name), nameBytesMax-len(suffix))], "") + suffix
		if !taken[strings.ToLower(unique)] {
			taken[strings.ToLower(unique)] = true
			return `"` + strings.ReplaceAll(unique, `"`, `""`) + `"`
		}
	}
}
