package shape

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Edit describes one field that differs between two releases.
type Edit struct {
	Text string
	// Breaks is true if the edit changes the meaning of values, or the JSON of callers. Whether the encodings are
	// compatible is for Changes to decide.
	Breaks bool
}

// place is where a type is used.
type place struct {
	name   string
	advice string // for an edit that breaks
}

const operationAdvice = "restore the field, or give the operation a new name"

var (
	rows      = place{"rows", migrateAdvice}
	tableKey  = place{"key", moveAdvice}
	indexKey  = place{"key", "give the index a new name"}
	arguments = place{"arguments", operationAdvice}
	result    = place{"result", operationAdvice}
)

// fixedMeanings lists the types of the standard library that give a stored number or string a unit or a syntax. A change
// to or from one of them cannot be a renamed type.
var fixedMeanings = []string{
	"time.Duration", "time.Month", "time.Weekday", "fs.FileMode", "slog.Level", "net.IP", "net.IPMask", "net.HardwareAddr",
	"netip.Addr", "netip.AddrPort", "netip.Prefix", "big.Int", "big.Rat", "url.URL",
}

// Edits lists each field that a release has added, removed, renamed or retyped since s. The release is a result of
// WithSource, and hasSource says whether s is too.
func (s *Schema) Edits(release *Schema, hasSource bool) (edits []Edit) {
	d := differ{edits: &edits, hasSource: hasSource}
	for _, name := range slices.Sorted(maps.Keys(release.Tables)) {
		old, own := s.Tables[name], release.Tables[name]
		d.owner = fmt.Sprintf("table %q", name)
		d.tables(old, own)
		if own.Renamed && !old.Retired {
			d.rename(own, release.Tables[own.MovedTo])
		}
		if own.Doubt != nil && s.Tables[own.MovedTo].Version < release.Tables[own.MovedTo].Version {
			edits = append(edits, Edit{own.Doubt.Error(), true})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Indexes)) {
		if old, own := s.Indexes[name], release.Indexes[name]; old.Table == own.Table {
			d.owner = fmt.Sprintf("index %q of table %q", name, own.Table)
			d.walk(indexKey, old.Key, own.Key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Operations)) {
		old, own := s.Operations[name], release.Operations[name]
		d.owner = "operation " + name
		d.walk(arguments, old.Arguments, own.Arguments)
		d.walk(result, old.Result, own.Result)
	}
	return edits
}

// differ collects edits. It is passed by value, so a change to it applies only to the types further inside.
type differ struct {
	edits     *[]Edit
	hasSource bool
	owner     string
	place     place
	// opaque is true inside a hidden field or a type with marshaling methods, where fields do not decide the JSON.
	opaque bool
}

func (d differ) note(text string) { d.add(text, false) }

func (d differ) refuse(text string) { d.add(text+": "+d.place.advice, true) }

func (d differ) add(text string, breaks bool) {
	*d.edits = append(*d.edits, Edit{fmt.Sprintf("%s: in its %s, %s", d.owner, d.place.name, text), breaks})
}

// tables compares the keys, and the rows of each version that both releases have.
func (d differ) tables(old, own Table) {
	d.walk(tableKey, old.Key, own.Key)
	for version := max(old.Oldest(), own.Oldest()); version <= min(old.Version, own.Version); version++ {
		p := rows
		if version < own.Version {
			p = place{fmt.Sprintf("rows of version %d", version), keepAdvice}
		}
		d.walk(p, old.Rows()[version-old.Oldest()], own.Rows()[version-own.Oldest()])
	}
}

// rename compares the two tables of a quorate.Rename, which copies bytes into the first version that can read them.
func (d differ) rename(from, to Table) {
	const advice = "use quorate.Move instead of quorate.Rename"
	d.owner += fmt.Sprintf(", renamed to %q", from.MovedTo)
	d.hasSource = true
	d.opaque = true // exported rows are parsed by the old table
	d.walk(place{"key", advice}, from.Key, to.Key)
	for _, row := range to.Rows() {
		if row != nil && CompareRows(from.Row, row) == nil && Covers(row, from.Row) {
			d.walk(place{"rows", advice}, from.Row, row)
			return
		}
	}
}

// walk compares two outermost types, unless one is unknown.
func (d differ) walk(p place, old, own *Type) {
	if old == nil || own == nil {
		return
	}
	d.place = p
	d.types("", old, own)
	if p != result && (old.Kind == Struct) != (own.Kind == Struct) {
		d.opaque = true
		d.fields("", topFields(old), topFields(own))
	}
}

func (d differ) types(path string, old, own *Type) {
	sameEncoding := old.Kind == own.Kind && old.Bits == own.Bits && old.Len == own.Len && old.Form == own.Form
	if !sameEncoding || d.hasSource && old.TypeSource != own.TypeSource {
		d.retyped(path, old, own)
	}
	d.opaque = d.opaque || own.Marshals != "" && (old.Marshals != "" || !d.hasSource)
	switch {
	case old.Kind == Pointer || own.Kind == Pointer:
		d.types(path, old.target(), own.target())
	case old.Kind != own.Kind:
	case old.Kind == Struct:
		d.fields(path, d.withoutRemoved(path, old, own), own.Fields)
	case old.Kind == Adapted:
		d.types(path, old.Elem, own.Elem)
	case old.Kind == Map:
		d.types(path+"[key]", old.Key, own.Key)
		d.types(path+"[]", old.Elem, own.Elem)
	case old.Elem != nil:
		d.types(path+"[]", old.Elem, own.Elem)
	}
}

// target returns the type without its pointer.
func (t *Type) target() *Type {
	if t.Kind == Pointer {
		return t.Elem
	}
	return t
}

func (d differ) retyped(path string, old, own *Type) {
	text := fmt.Sprintf("%s was %s and is now %s", subject(path), old, own)
	switch {
	case old.Kind != own.Kind && !(old.isInteger() && own.isInteger()):
		d.note(text)
	case old.Go != own.Go && (slices.Contains(fixedMeanings, old.Go) || slices.Contains(fixedMeanings, own.Go)):
		d.refuse(text + ", which gives its values another meaning")
	case d.hasSource && d.breaksJSON(old.jsonForm(), own.jsonForm()):
		d.refuse(text + ", which changes the JSON of its callers")
	case old.Go != own.Go:
		d.note(text + ", and its values are not converted")
	default:
		d.note(text)
	}
}

// jsonForm returns Marshals, or "" if the methods write the same kind of JSON as the plain form. A number always counts,
// since it may have another unit.
func (t *Type) jsonForm() string {
	hasParts := slices.Contains([]Kind{Struct, Map, Slice, Array}, t.Kind)
	if t.Marshals == marshalsString && (t.Kind == Text || t.Kind == Time) || t.Marshals == marshalsOther && hasParts {
		return ""
	}
	return t.Marshals
}

// breaksJSON reports whether callers notice another jsonForm.
func (d differ) breaksJSON(old, own string) bool {
	return !d.opaque && old != own && (d.place == result || d.place == arguments)
}

// withoutRemoved returns the old fields of a struct that were not removed on purpose. No new field takes over from the others.
func (d differ) withoutRemoved(path string, old, own *Type) (kept []Field) {
	for _, f := range old.Fields {
		if slices.Contains(own.Removed, f.JSON) {
			d.note(subject(join(path, f.Name)) + " was removed, so Go callers that have it are refused, and JSON lacks it")
		} else {
			kept = append(kept, f)
		}
	}
	for _, name := range old.Removed {
		if !slices.Contains(own.Removed, name) {
			d.note(fmt.Sprintf("%q is no longer declared as removed, so a Go caller that still has that field is not refused", name))
		}
	}
	return kept
}

func (d differ) fields(path string, old, own []Field) {
	successors := pairFields(old, own, d.place == result)
	for i, was := range old {
		switch removed := subject(join(path, was.Name)) + " was removed"; {
		case successors[i] >= 0:
			d.field(path, was, own[successors[i]])
		case d.place == arguments && !was.Hidden:
			d.refuse(removed + ", so calls that have it are refused")
		default:
			d.note(removed)
		}
	}
	for i, is := range own {
		if !slices.Contains(successors, i) {
			d.note(subject(join(path, is.Name)) + " is new")
		}
	}
}

// pairFields returns the position in own of each old field, or -1. It pairs fields by their names in Go, then in JSON,
// then by position.
func pairFields(old, own []Field, jsonFirst bool) []int {
	successors := slices.Repeat([]int{-1}, len(old))
	for _, same := range []func(i, j int) bool{
		func(i, j int) bool { return jsonFirst && old[i].JSON == own[j].JSON },
		func(i, j int) bool { return old[i].Name == own[j].Name },
		func(i, j int) bool { return old[i].JSON == own[j].JSON },
		func(i, j int) bool { return i == j },
	} {
		for i := range old {
			for j := 0; j < len(own) && successors[i] < 0; j++ {
				if same(i, j) && !slices.Contains(successors, j) {
					successors[i] = j
				}
			}
		}
	}
	return successors
}

func (d differ) field(outer string, was, is Field) {
	if !d.hasSource {
		was.FieldSource = is.FieldSource
	}
	path := join(outer, cmp.Or(is.Name, was.Name))
	if was.Name != is.Name && was.Name != "" && is.Name != "" {
		d.note(fmt.Sprintf("%s is renamed to %s, which takes over its values", subject(join(outer, was.Name)), is.Name))
	}
	if was.member() != is.member() && was.Name != "" && is.Name != "" {
		d.memberChanged(path, was, is)
	}
	d.opaque = d.opaque || was.Hidden
	d.types(path, was.declaredType(), is.declaredType())
}

func (d differ) memberChanged(path string, was, is Field) {
	text := fmt.Sprintf("%s was %s in JSON and is now %s", subject(path), was.member(), is.member())
	keep := fmt.Sprintf("tag the field `json:%q`", was.JSON)
	if was.Embedded {
		keep = "embed the struct again"
	}
	switch {
	case d.opaque || was.Hidden || d.place == indexKey:
		d.note(text)
	case d.place == arguments || d.place == result:
		d.add(text+", which breaks its callers: "+keep+", or give the operation a new name", true)
	default:
		d.note(text + ", which affects watches over HTTP and the restore of exported rows: to keep both working, " + keep)
	}
}

// member says how a field appears in JSON.
func (f Field) member() string {
	switch {
	case f.Hidden:
		return "hidden"
	case f.Embedded:
		return "embedded"
	}
	return fmt.Sprintf("%q", f.JSON)
}

func (f Field) declaredType() *Type {
	if f.Pointer {
		return &Type{Kind: Pointer, Elem: f.Type}
	}
	return f.Type
}
