// Package args converts the arguments of operations between Go structs, JSON, text and the bytes
// that a call carries.
//
// It refuses what it does not understand, with an *Error that names the argument. It does not know
// which operations a service has, and never runs one.
package args

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// The arguments of a call are the fields of its struct, by position, as bytes that are the same
// from the socket to Apply:
//
//	string, []byte   the bytes themselves
//	integers         decimal digits
//	bool             1 or 0
//	floats           as strconv formats them with the fewest digits
//	Duration         its nanoseconds, as an integer
//	Value            an integer as its digits, a string as its bytes; a string
//	                 that would read as an integer, or that begins with a zero
//	                 byte, has one zero byte in front
//	all others       as in a row: see package codec
//
// Marshaling methods change the JSON and the text of an argument, and never these bytes.
//
// A pointer is an optional argument, and so is a field with a default. Fields are only ever
// appended: a call of an older release has fewer arguments and still means the same. An appended
// field is a pointer, list or map, or has a default: any other would refuse older calls. It is not
// sent while it is zero, so that an older release accepts the call too.

// CountMax bounds the arguments of one call, and the elements inside one argument.
const CountMax = jsonwire.CountMax

// Codec converts the arguments of one operation.
type Codec interface {
	// Usage lists the arguments, for error messages and help texts.
	Usage() string
	// FromJSON returns the arguments in a JSON object whose fields are those of the operation.
	FromJSON(operation string, body []byte) ([][]byte, error)
	// FromText returns the arguments that a person typed, by position; nil is one that was
	// left out. Where an argument may be an integer or a string, text that reads as an
	// integer is one.
	FromText(operation string, text [][]byte) ([][]byte, error)
	// Newer reports whether there are arguments that only a newer release knows.
	Newer(args [][]byte) bool
	// Arguments describes the arguments in order. TXN has none of this form.
	Arguments() []Argument
}

// Argument describes one argument of an operation.
type Argument struct {
	Name     string       // in JSON
	Type     reflect.Type // of the value, or of each element of a List
	Optional bool
	Quoted   bool         // in JSON it is inside a string: see AppendTextJSON
	List     bool         // it takes all remaining arguments
	Default  values.Value // of kind None if there is none
	Doc      string       // from the tag doc
	Unit     string       // from the tag unit: "ms" for a duration in milliseconds
}

// Signature is the arguments and the result of an operation.
type Signature struct {
	Codec
	// Result is the Go type of the result. It is nil for TXN.
	Result reflect.Type
	// OwnResult is the Go type of the result if the APIs need it to show the result, and otherwise nil.
	OwnResult reflect.Type

	// hasStrings is set by ShowStrings.
	hasStrings bool
}

// NewSignature returns the signature of an operation whose result has a Go type.
func NewSignature(c Codec, result reflect.Type) Signature {
	s := Signature{Codec: c, Result: result}
	if !gotype.ShownAsSent(result) {
		s.OwnResult = result
	}
	return s
}

// ShowStrings makes JSON write each string of the result as a string, even if it is not UTF-8.
func (s *Signature) ShowStrings() { s.hasStrings = gotype.HasStrings(s.Result) }

// NeedsType reports whether Typed may change a result.
func (s *Signature) NeedsType() bool { return s.OwnResult != nil || s.hasStrings }

// NeedsTypeFor reports whether Typed changes a result. A tree with valid texts stays as values.Of makes it, so that a program can
// compare the two with reflect.DeepEqual.
func (s *Signature) NeedsTypeFor(result values.Value) bool {
	return s.OwnResult != nil || s.hasStrings && mayHaveCutText(result)
}

// mayHaveCutText reports whether a value has bytes that are not UTF-8, or is packed. Searching that would cost more than its type.
func mayHaveCutText(v values.Value) bool {
	_, isPacked := packed.ContentOf(v)
	return isPacked || !utf8.ValidString(v.Text()) || slices.ContainsFunc(v.List(), mayHaveCutText)
}

// Typed returns a result with the Go type by which the APIs show it: see values.Value.As.
func (s *Signature) Typed(result values.Value) values.Value {
	switch {
	case s.OwnResult != nil:
		return s.WithOwnNames(result).As(s.OwnResult)
	case s.NeedsTypeFor(result):
		return result.As(s.Result)
	}
	return result
}

// WithOwnNames is the function of that name for a result of the operation. It builds no tree if the names are right already.
func (s *Signature) WithOwnNames(result values.Value) values.Value {
	if s.Result == nil || packed.HasNames(result, s.Result) {
		return result
	}
	result, _ = WithOwnNames(s.Result, result)
	return result
}

// StructCodec converts the fields of one struct type to arguments and back.
type StructCodec struct {
	typ    reflect.Type
	fields []field
	// shown is the positions of the fields that JSON and text can set: all but the hidden ones.
	shown []int
	// positions has the position of each such field by its name. It may also have fields that a Partial has hidden.
	positions map[string]int
	// groups has the fields that an unmarshaler reads together, in their order.
	groups []group
	// defaulted is the number of fields up to the last one with a default. They are set even if
	// a call has fewer arguments.
	defaulted int
}

// field is one argument of an operation.
type field struct {
	name       string // in JSON
	goName     string
	index      []int // in the struct
	pointer    bool
	typ        reflect.Type // of the value, without the pointer
	codec      typeCodec
	plan       *jsonPlan // of the type with the pointer
	doc, unit  string    // tags of the field
	optional   bool
	hidden     bool   // only code in the process of a node can set it
	collection bool   // a slice or map; a nil one is left out
	defaultArg []byte // replaces a missing argument; nil for none. See CheckDefaults
	// defaultText is the tag from which defaultArg is made.
	defaultText string
	// quoted is the option string. omittable means that JSON may leave the field out for zero, although a call must have it.
	quoted, omittable bool
	// mayBeOmitted means that the JSON of a row may lack the field: its tag has omitempty or omitzero.
	mayBeOmitted bool
	// grouped is true if the field is in one of the groups. standardName is the name that encoding/json gives it.
	grouped      bool
	standardName string
	// isZero reports whether the default applies to a value.
	isZero func(reflect.Value) bool
	// applyDefaults sets defaults inside the field, and checkKinds checks the Values inside it;
	// nil if there is nothing to do.
	applyDefaults, checkKinds visitor
	// element is the codec of the elements of the last field, if that is a slice: in text it
	// takes all remaining arguments.
	element *typeCodec
	// partial is the codec of a struct of which some fields are reserved, and otherwise nil. See Partial.
	partial *StructCodec
}

// structCodecs caches the codec of each type. All goroutines compute the same one.
var structCodecs sync.Map // reflect.Type to *StructCodec

// CodecOf returns the codec of a struct type. The error says what to write instead.
func CodecOf(t reflect.Type) (*StructCodec, error) {
	if cached, ok := structCodecs.Load(t); ok {
		return cached.(*StructCodec), nil
	}
	if err := values.CheckType(t); err != nil {
		return nil, err
	}
	if gotype.Of(t).Adapter != nil {
		return nil, fmt.Errorf("%s is not stored by its fields: define a struct with a field of that type", t)
	}
	c := &StructCodec{typ: t, positions: make(map[string]int)}
	for _, f := range jsonwire.StoredFields(t) {
		converted, err := fieldOf(f)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.Name, err)
		}
		if c.fields = append(c.fields, converted); converted.defaultArg != nil {
			c.defaulted = len(c.fields)
		}
		if !f.Hidden {
			c.shown = append(c.shown, len(c.fields)-1)
			c.positions[f.JSON] = len(c.fields) - 1
		}
	}
	if last := c.lastShown(); last != nil && last.collection && last.typ.Kind() == reflect.Slice {
		element, err := typeCodecOf(last.typ.Elem())
		if err != nil {
			return nil, err
		}
		last.element = &element
	}
	c.findGroups(t)
	structCodecs.Store(t, c)
	return c, nil
}

// lastShown returns the last field that text can set, or nil.
func (c *StructCodec) lastShown() *field {
	if len(c.shown) == 0 {
		return nil
	}
	return &c.fields[c.shown[len(c.shown)-1]]
}

// ErrNoUnit refuses the default of a time.Duration that is a bare number, which could mean nanoseconds as well as seconds.
var ErrNoUnit = errors.New("its default has no unit")

func fieldOf(from jsonwire.Field) (field, error) {
	f := field{
		name: from.JSON, index: from.Index, typ: from.Type, doc: strings.TrimSpace(from.Tag.Get("doc")), unit: from.Tag.Get("unit"),
		applyDefaults: applyDefaults.visitor(from.Type), checkKinds: checkKinds.visitor(from.Type),
		hidden: from.Hidden, isZero: reflect.Value.IsZero, goName: from.Name, quoted: from.Quoted, standardName: from.StandardName(),
		mayBeOmitted: from.OmitEmpty || from.OmitZero,
	}
	// The zero of a Value is no argument.
	f.omittable = (from.OmitEmpty || from.OmitZero) && (f.checkKinds == nil || f.checkKinds(reflect.New(from.Type).Elem()) == nil)
	if from.Type.Kind() == reflect.Pointer {
		f.pointer, f.optional, f.typ = true, true, from.Type.Elem()
	}
	f.optional = f.optional || f.hidden || IsEmptyStruct(from.Type)
	if class := gotype.StructureOf(from.Type); class == gotype.Map || class == gotype.Slice {
		f.collection, f.optional = gotype.Of(from.Type).Adapter == nil, true
	}
	if k := from.Type.Kind(); f.collection || k == reflect.Map || k == reflect.Struct || k == reflect.Array {
		stored := codec.ValueOf(from.Type) // a default also replaces what is empty, and not nil
		f.isZero = func(v reflect.Value) bool { return stored.IsZero(gotype.Addressable(v)) }
	}
	var err error
	if f.codec, err = typeCodecOf(f.typ); err != nil {
		return field{}, err
	}
	f.plan = jsonPlanOf(from.Type)
	if f.collection && f.typ.Kind() == reflect.Slice {
		f.codec = keepingEmpty(f.codec)
	}
	text, ok := from.Tag.Lookup("default")
	if !ok {
		return f, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n != 0 && gotype.ClassOf(f.typ) == gotype.Duration {
		return field{}, fmt.Errorf("%w: write default:%q for %s nanoseconds", ErrNoUnit, time.Duration(n), text)
	}
	if f.defaultArg, err = f.codec.fromDefault([]byte(text)); err != nil {
		return field{}, fmt.Errorf("its default %w", err)
	}
	f.optional, f.defaultText = true, text
	return f, nil
}

// FromStruct returns the arguments of a command or query. Missing ones are nil, and left out at the
// end.
func (c *StructCodec) FromStruct(operation reflect.Value) (_ [][]byte, err error) {
	defer gotype.Recover(&err)
	args := make([][]byte, 0, 8) // on the stack: most of the optional ones are left out
	for i := range c.fields {
		f := &c.fields[i]
		arg, err := f.format(operation.FieldByIndex(f.index))
		if err != nil {
			return nil, argumentError(f.name, err)
		}
		args = append(args, arg)
	}
	return append([][]byte{}, trim(args)...), nil
}

// format returns the argument for a value of the field, or nil if it is missing.
func (f *field) format(from reflect.Value) ([]byte, error) {
	if (f.defaultArg != nil || f.hidden) && f.isZero(from) {
		return nil, nil
	}
	if k := from.Kind(); (f.collection || k == reflect.Pointer || k == reflect.Map) && from.IsNil() {
		return nil, nil
	}
	if f.checkKinds != nil {
		if err := f.checkKinds(from); err != nil {
			return nil, err
		}
	}
	return f.codec.format(reflect.Indirect(from)), nil
}

// emptyCollection is the argument of an empty slice or map. It is sent, so that the operation can tell it from one
// that was left out.
const emptyCollection = "\x00"

// keepingEmpty returns the codec of a slice that is a whole argument, where an empty one is not nil.
func keepingEmpty(c typeCodec) typeCodec {
	parse := c.parse
	c.parse = func(to fieldRef, arg []byte, arena *stringArena) error {
		if string(arg) != emptyCollection {
			return parse(to, arg, arena)
		}
		to.Set(reflect.MakeSlice(to.Type(), 0, 0))
		return nil
	}
	return c
}

// trim drops missing arguments at the end.
func trim(args [][]byte) [][]byte {
	for len(args) > 0 && args[len(args)-1] == nil {
		args = args[:len(args)-1]
	}
	return args
}

// withoutMark returns arguments without the mark that may follow the last field: an empty collection, and then a missing argument.
// No other list of arguments ends with a missing one.
//
// Mixed(v0.7.0): callers of that release append the mark to some calls that have a pointer with a default.
func withoutMark(list [][]byte) [][]byte {
	if n := len(list); n >= 2 && list[n-1] == nil && string(list[n-2]) == emptyCollection {
		return trim(list[:n-2])
	}
	return list
}

// checkCount checks that no required argument is missing, and that there are not too many.
func (c *StructCodec) checkCount(operation string, args [][]byte) error {
	if len(args) > len(c.fields) {
		return errorf("", "%s takes %s", operation, c.Usage())
	}
	for i := range c.fields {
		if f := &c.fields[i]; !f.optional && (i >= len(args) || args[i] == nil) {
			return errorf(f.name, "argument %s is missing: %s takes %s", f.name, operation, c.Usage())
		}
	}
	return nil
}

// Newer implements Codec.
func (c *StructCodec) Newer(args [][]byte) bool {
	args = withoutMark(args)
	for i := range min(len(args), len(c.fields)) {
		if newer := c.fields[i].codec.newer; newer != nil && args[i] != nil && newer(args[i]) {
			return true
		}
	}
	return len(args) > len(c.fields)
}

// FromText implements Codec.
func (c *StructCodec) FromText(operation string, text [][]byte) ([][]byte, error) {
	if last := c.lastShown(); len(text) > len(c.shown) && (last == nil || last.element == nil) {
		return nil, errorf("", "%s takes %s", operation, c.Usage())
	}
	given := c.shown[:min(len(text), len(c.shown))]
	args := make([][]byte, len(given)+len(c.fields)-len(c.shown))
	for i, position := range given {
		f := &c.fields[position]
		var err error
		switch {
		case f.grouped:
		case f.element != nil:
			args[position], err = f.listFromText(f.element, text[i:])
		case text[i] != nil:
			args[position], err = f.codec.fromText(text[i])
		}
		if err != nil {
			return nil, argumentError(f.name, err)
		}
	}
	if len(c.groups) > 0 {
		args = append(args, make([][]byte, len(c.fields)-len(args))...)
		if err := c.groupsFromText(operation, args, text); err != nil {
			return nil, err
		}
	}
	return trim(args), nil
}

// listFromText returns the argument of a list from the text of its elements, which have a codec. It ignores nil ones.
func (f *field) listFromText(element *typeCodec, text [][]byte) ([]byte, error) {
	if text = withoutNil(text); len(text) == 0 {
		return nil, nil
	}
	if f.codec.unmarshals {
		return f.unmarshalWords(text)
	}
	list := reflect.MakeSlice(f.typ, len(text), len(text))
	for i := range text {
		if err := element.setFromText(list.Index(i), text[i]); err != nil {
			return nil, AtPath(fmt.Sprintf("[%d]", i), err)
		}
	}
	return f.codec.tryFormat(list)
}

// unmarshalWords is listFromText for a list with an unmarshaler. One word may be the whole list, as a result shows it.
// Otherwise the unmarshaler gets the words as a JSON list.
func (f *field) unmarshalWords(text [][]byte) ([]byte, error) {
	list := reflect.New(f.typ).Elem()
	var errWhole error
	if len(text) == 1 {
		if errWhole = unmarshalText(list, text[0]); errWhole == nil {
			return f.codec.tryFormat(list)
		}
	}
	err := unmarshal(list, listOfWords(f.typ.Elem(), text))
	if err != nil && errWhole != nil && gotype.Of(f.typ).Unmarshaler.PrefersString() {
		err = errWhole
	}
	if err != nil {
		return nil, err
	}
	return f.codec.tryFormat(list)
}

// Usage implements Codec.
func (c *StructCodec) Usage() string {
	var words []string
	for _, position := range c.shown {
		f := &c.fields[position]
		word := f.name + " (" + f.word()
		if f.optional && f.element == nil {
			word += ", optional"
		}
		words = append(words, word+")")
	}
	if len(words) == 0 {
		return "no fields"
	}
	return strings.Join(words, ", ")
}

// word names the type of the field in messages.
func (f *field) word() string {
	if f.element != nil {
		return f.element.word + ", list"
	}
	return f.codec.word
}

// Arguments implements Codec.
func (c *StructCodec) Arguments() []Argument {
	list := make([]Argument, len(c.shown))
	for i, position := range c.shown {
		f := &c.fields[position]
		list[i] = Argument{
			Name: f.name, Type: f.typ, Optional: f.optional, Quoted: f.quoted, List: f.element != nil,
			Default: f.defaultValue(), Doc: f.doc, Unit: f.unit,
		}
		if f.element != nil {
			list[i].Type = f.typ.Elem()
		}
	}
	return list
}

// defaultValue returns the default of the field; of kind None if there is none.
func (f *field) defaultValue() values.Value {
	if f.defaultArg == nil {
		return values.Value{}
	}
	v := reflect.New(f.typ).Elem()
	if err := f.codec.parse(refTo(v), f.defaultArg, nil); err != nil {
		return values.Value{} // cannot happen: the codec has formatted it
	}
	value, err := values.Show(v.Interface())
	if err != nil {
		return values.Value{} // its marshaler has failed
	}
	return value
}
