package core

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core/keyjson"
	"github.com/quorate/quorate/internal/text/shellword"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/schema"
)

// Table is a quorate.Table without type parameters. Its keys and rows come and go in a slot.
type Table struct {
	name   string
	prefix string        // of all its keys in the state
	json   keyjson.Codec // of its keys
	// keyType and rowType are nil if only the name of the table is known.
	keyType, rowType reflect.Type
	key              codec.Key
	row              codec.Row
	slots            *sync.Pool // of *Slot
	recordKey        []byte     // of its recorded shape
	// version counts from 1. previous is the version before it, if the table comes from Migrate. upgrade then
	// returns what this version stores for a row of that one, or nil to drop the row.
	version  int
	previous *Table
	upgrade  func(view *Handle, rowKey, stored []byte) []byte
	// dropsRows is true if this version or an earlier one comes from TryMigrate.
	dropsRows bool
	formerly  []string
	// hasDates is gotype.HasDates of the key or the row.
	hasDates bool
	// counters is true for the table of NewCounters.
	counters bool
	// builtIn is set by MarkBuiltIn.
	builtIn bool
	// database is 0 for database 0 and for ordinary tables. If it is not 0, a table of the
	// program with the same name replaces this table.
	database int
	// indirect is set if the rows need no rights: see SetIndirect.
	indirect func(*Handle, acl.Ranges) []string
	// indexes is all that NewIndex has made of the table.
	indexes []*Index
	// checks and schedules are all that NewCheck and NewSchedule have made of it.
	checks    []*Check
	schedules []*Schedule
}

// All tables share one ordered space of keys. Each key begins with the name of its table and a zero
// byte. No name contains a zero byte, so tables cannot overlap.
//
//	name  00  key       6e 65 78 74 00 76 69 73 61    row "visa" of "next"

// tableNameMax bounds the name of a table, which is part of each of its keys.
const tableNameMax = 64

const _ = uint(KeyBytesMax/2 - tableNameMax - 1) // at least half of a key remains for the user

// checkName returns why a table or an index cannot have a name, or nil.
func checkName(name string) error {
	switch {
	case name == "" || len(name) > tableNameMax:
		return fmt.Errorf("a name must have 1 to %d bytes", tableNameMax)
	case strings.Contains(name, "\x00"):
		return errors.New("a name cannot contain a zero byte")
	}
	return nil
}

// untypedTable returns a table whose rows keep their stored bytes. It does not check the name.
func untypedTable(name string) *Table {
	return &Table{name: name, prefix: name + "\x00", recordKey: schema.TableKey(name), version: 1}
}

// NewTable returns a table, with the plans by which its types are encoded. It panics if a type is not supported.
func NewTable(name string, keyType, rowType reflect.Type) *Table {
	check := func(what string, err error) {
		if err != nil {
			panic(fmt.Sprintf("quorate: table %q: %s%v", name, what, err))
		}
	}
	check("", checkName(name))
	key, err := codec.KeyOf(keyType)
	check("key: ", err)
	row, err := codec.RowOf(rowType)
	check("row: ", err)
	check("key: ", gotype.CheckTags(keyType))
	check("row: ", gotype.CheckTags(rowType))

	t := untypedTable(name)
	t.keyType, t.rowType, t.key, t.row = keyType, rowType, key, row
	t.json = keyjson.New(keyType, key)
	t.slots = newSlotPool(keyType, rowType)
	t.hasDates = gotype.HasDates(keyType) || gotype.HasDates(rowType)
	addToCatalog(t)
	return t
}

func (t *Table) addTo(s *Service) error {
	if t == nil {
		return errors.New(zeroTable)
	}
	switch other := s.tables[t.name]; {
	case other == nil || other == t || other.database != 0:
	case t.database != 0:
		return nil
	case other.atVersion(t.version) == t, t.atVersion(other.version) == other:
		return fmt.Errorf("two tables are called %q, and quorate.Migrate replaces one by the other: list only the new table, "+
			"and declare the indexes, checks and schedules on it", t.name)
	default:
		return fmt.Errorf("two tables are called %q, and would share their rows: rename one, or use one variable for both%s", t.name,
			s.owners(other, t, func(in *Service) any { return in.tables[t.name] }))
	}
	s.tables[t.name] = t
	markListed(t)
	return nil
}

// zeroTable is the error for the zero Table.
const zeroTable = "a table is the zero Table: create it with quorate.NewTable"

// rowName names a row in a message.
func (t *Table) rowName(rowKey []byte) string {
	return fmt.Sprintf("row %s of table %q", t.keyText(rowKey), t.name)
}

// keyTextBytesMax is the size above which the JSON of a key is replaced by its base64, which is then shorter.
const keyTextBytesMax = KeyBytesMax * 3 / 2

// keyText returns the key of a row as JSON, from which package rows reads exactly that key. People paste it into a shell.
// A key of the state that is no row, such as a user's record, is returned as a quoted Go string.
func (t *Table) keyText(rowKey []byte) string {
	key, isRow := bytes.CutPrefix(rowKey, []byte(t.prefix))
	if !isRow || t.name == "" {
		return strconv.Quote(string(key))
	}
	if text, exact := bytes.CutPrefix(t.json.AppendKey(nil, key, keyjson.ForInput), []byte(`,"key":`)); exact {
		if inert := shellword.JSON(string(text)); len(inert) <= keyTextBytesMax {
			return inert
		}
	}
	return "{" + string(keyjson.Codec{}.AppendKey(nil, key, keyjson.ForExport)[1:]) + "}"
}

// Name returns the name of the table.
func (t *Table) Name() string { return t.name }

// MarkCounters notes that the table belongs to a quorate.Counters.
func (t *Table) MarkCounters() { t.counters = true }
