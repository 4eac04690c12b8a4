package quorate

import (
	"iter"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
)

// The rights of a user are checked here, where an operation begins and where it touches a row. So they hold
// in every API, transaction, script and function, and a new operation needs no policy. A view without a user
// has all rights.

// checkOperation ends the transaction unless its user may call an operation.
func (v *View) checkOperation(name string, writes bool) {
	if u := v.at.User; u != nil && !u.May(name, acl.CategoryOf(writes)) {
		v.fail(Errorf(CodeForbidden, "user %s has no permissions to run the '%s' command", u.Name, strings.ToLower(name)))
	}
}

// restricts reports whether the user of the view needs rights for the rows of a table.
func (v *View) restricts(t *tableInfo) bool { return v.at.User != nil && t.indirectBytes == nil }

// access is what is done with a row.
type access uint8

const (
	toRead access = 1 << iota
	toWrite
	// noAccess needs no right.
	noAccess access = 0
)

// checkRow ends the transaction unless its user has access to a row.
func (v *View) checkRow(t *tableInfo, rowKey []byte, to access) {
	switch {
	case !v.restricts(t):
	case to&toRead != 0 && !v.at.User.Readable.Contain(rowKey):
		v.forbid("read", t, rowKey)
	case to&toWrite != 0 && !v.at.User.Writable.Contain(rowKey):
		v.forbid("write", t, rowKey)
	}
}

func (v *View) forbid(verb string, t *tableInfo, rowKey []byte) {
	if t.name == acl.KeyTable && rowKey != nil {
		v.fail(Errorf(CodeForbidden, "user %s has no permissions to %s the key %.64q", v.at.User.Name, verb, rowKey[len(t.prefix):]))
	}
	v.fail(Errorf(CodeForbidden, "user %s has no permissions to %s the table %q", v.at.User.Name, verb, t.name))
}

// scan yields the rows within a range of a table that the user may read. It ends the transaction if the user
// may read no part of the table, so that a command does not take it for empty.
func (v *View) scan(t *tableInfo, within keyRange, backward bool) iter.Seq2[[]byte, []byte] {
	v.awaitWhole(t)
	scan := engine.ReadState.Scan
	if backward {
		scan = engine.ReadState.ScanBackward
	}
	if !v.restricts(t) {
		return scan(v.state, within.start, within.end)
	}
	parts := v.readable(t, within)
	if backward {
		slices.Reverse(parts)
	}
	return func(yield func([]byte, []byte) bool) {
		for _, part := range parts {
			for key, value := range scan(v.state, []byte(part.Start), []byte(part.End)) {
				if !yield(key, value) {
					return
				}
			}
		}
	}
}

// readable returns the parts of a range of a table that the user may read, with errors as for scan.
func (v *View) readable(t *tableInfo, within keyRange) acl.Ranges {
	if !v.restricts(t) {
		return acl.Ranges{{Start: string(within.start), End: max(string(within.start), string(within.end))}}
	}
	v.checkTable(t)
	return v.at.User.Readable.Within(within.start, within.end)
}

// checkTable ends the transaction if its user may read no part of a table.
func (v *View) checkTable(t *tableInfo) {
	if !v.restricts(t) {
		return
	}
	if whole := prefixRange(t.prefix); len(v.at.User.Readable.Within(whole.start, whole.end)) == 0 {
		v.forbid("read", t, nil)
	}
}

// storedBytes returns the size of the rows in ranges of the state, and of the indirect rows that belong to them.
func (v *View) storedBytes(ranges acl.Ranges) (size int64) {
	if coversRaw(ranges) {
		size = v.rangeBytes(prefixRange(rawTable.prefix))
	}
	if !v.service.listsTables() {
		for _, part := range ranges {
			size += v.rangeBytes(keyRange{[]byte(part.Start), []byte(part.End)})
		}
	}
	for _, t := range v.service.tables {
		if t.indirectBytes != nil {
			size += t.indirectBytes(v, ranges)
			continue
		}
		whole := prefixRange(t.prefix)
		for _, part := range ranges.Within(whole.start, whole.end) {
			size += v.rangeBytes(keyRange{[]byte(part.Start), []byte(part.End)})
		}
		for _, x := range t.indexes {
			if ranges.Contain(whole.start) { // rights are for whole tables, except that of package kv
				size += v.rangeBytes(prefixRange(x.prefix))
			}
		}
	}
	return size
}

func (v *View) rangeBytes(within keyRange) (size int64) {
	for key, value := range v.state.Scan(within.start, within.end) {
		size += int64(len(key) + len(value))
	}
	return size
}
