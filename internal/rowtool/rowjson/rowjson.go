// Package rowjson is the format of a row as a line of JSON, outside its cluster. Package rowtool finds the rows and converts their versions.
//
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The key and the row are as in the arguments of operations. What these cannot express is stored_key and
// stored_row, with the stored bytes in base64: a list in a Value, for instance, or fields that only a newer
// release knows, or a table that the service does not have. So nothing is lost. A row that can be decoded has "row" beside
// stored_row, so that a search finds it. The stored bytes are then what is restored: see agreement.go.
//
// A table whose version is above 1 has "version" too. Rows are exported as the service reads them, after all
// its migrations, and a row of an older version or of a table that is moved is converted when it is imported.
//
// A row that is a TextRow has a form of its own. An export from cluster level 1 has its plain form, which is still read.
//
// A line has "own_json":true if its types are written by their marshaling methods. Release v0.2.0 wrote their plain form,
// which may look the same and mean something else. So in a line without it, the plain form comes first.
//
// An export holds stored data, which an unmarshaler may refuse or change, so it is read more leniently than an argument. What
// an operator types is read exactly as an argument: see args.Origin.
package rowjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/keyjson"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Purpose says what a line is for.
type Purpose = keyjson.Purpose

// The purposes of a line.
const (
	ForExport        = keyjson.ForExport
	ForDisplay       = keyjson.ForDisplay
	ForInput         = keyjson.ForInput
	ForExportOfParts = keyjson.ForExportOfParts
)

// Fields are the fields of a line that do not depend on the types of the table.
type Fields struct {
	Table     string
	Version   int
	OwnJSON   bool
	StoredKey []byte
	StoredRow []byte
	// RowSum is the checksum of a line that has both "row" and stored_row.
	RowSum string
	// Expires is parsed by ParseExpiry.
	Expires json.RawMessage
	// Typed is true if the key and the row are the input of an operator, and not from an export.
	Typed bool
	// Gaps is nil unless the row must be complete.
	Gaps *args.Gaps
}

// Origin returns who has written the key and the row.
func (f *Fields) Origin() args.Origin {
	switch {
	case f.Typed:
		return args.FromCaller
	case f.OwnJSON:
		return args.FromExport
	}
	return args.FromPlainExport
}

// Codec converts the rows of a table to JSON and back.
type Codec interface {
	// AppendKey appends the field of a key, with a comma before it.
	AppendKey(dst, key []byte, p Purpose) []byte
	// AppendLine appends the fields of a row, each with a comma before it.
	AppendLine(dst, key, stored []byte, p Purpose) []byte
	// ParseKey and ParseRow return what is stored for the JSON of a key or a row.
	ParseKey(raw json.RawMessage, origin args.Origin) ([]byte, error)
	ParseRow(raw json.RawMessage, origin args.Origin) ([]byte, error)
	// ParseComplete is ParseRow with the checks of gaps, unless that is nil.
	ParseComplete(raw json.RawMessage, origin args.Origin, gaps *args.Gaps) ([]byte, error)
	// AppendVisible is AppendLine for a user who must not see hidden fields. It has no stored_row, which may hold those of any release.
	AppendVisible(dst, key, stored []byte, p Purpose) []byte
	// CheckAgreement returns an error unless the JSON of a row is what a release has written beside the stored bytes.
	CheckAgreement(raw json.RawMessage, stored []byte, sum string) error
	// Check returns an error if the table cannot read what is stored.
	Check(key, stored []byte, sizeLimit int) error
}

// typed is the Codec of rows whose types are known.
type typed struct {
	keyjson.Codec
	keyType, rowType reflect.Type
	key              codec.Key
	row              codec.Row
	// rowField is a struct with a row as its only field, as package args needs it.
	rowField reflect.Type
}

// Typed returns the Codec for the types of a table, which are stored by two plans.
func Typed(keyType, rowType reflect.Type, key codec.Key, row codec.Row) Codec {
	rowField := reflect.StructOf([]reflect.StructField{{Name: "Row", Type: rowType}})
	return &typed{keyjson.New(keyType, key), keyType, rowType, key, row, rowField}
}

func (t *typed) ParseRow(raw json.RawMessage, origin args.Origin) ([]byte, error) {
	return t.ParseComplete(raw, origin, nil)
}

func (t *typed) ParseComplete(raw json.RawMessage, origin args.Origin, gaps *args.Gaps) ([]byte, error) {
	value := reflect.New(t.rowType).Elem()
	var err error
	if row, ok := value.Addr().Interface().(core.TextRow); ok && raw[0] == '{' {
		err = row.ParseRow(core.RowText(raw))
	} else {
		value, err = keyjson.FromCompleteJSON(t.rowField, "row", raw, origin, gaps)
	}
	if err != nil {
		return nil, err
	}
	return t.row.Append(nil, value, nil)
}

func (t *typed) Check(key, stored []byte, sizeLimit int) error {
	k, v := reflect.New(t.keyType).Elem(), reflect.New(t.rowType).Elem()
	if rest, ok := t.key.Read(k, key); !ok || len(rest) > 0 {
		return fmt.Errorf("the key is not a %s", t.keyType)
	}
	if err := t.row.Read(new(codec.Reader), stored, v); err != nil {
		return fmt.Errorf("the row is not a %s: %w", t.rowType, err)
	}
	if row, ok := v.Addr().Interface().(core.TextRow); ok {
		return row.CheckRow(key, sizeLimit)
	}
	return nil
}

func (t *typed) AppendLine(dst, key, stored []byte, p Purpose) []byte {
	if p != ForDisplay && !(gotype.ShownAsStored(t.keyType) && gotype.ShownAsStored(t.rowType)) {
		dst = append(dst, `,"own_json":true`...)
	}
	dst = t.AppendKey(dst, key, p)
	text, exact := t.rowText(stored, p)
	mayHide := p == ForDisplay && !gotype.ShownAsStored(t.rowType) // the stored bytes would reveal what the type hides
	if text == nil && mayHide {
		text = []byte("null")
	}
	if text != nil {
		dst = append(append(dst, `,"row":`...), text...)
	}
	if exact || mayHide {
		return dst
	}
	dst = append(base64.StdEncoding.AppendEncode(append(dst, `,"stored_row":"`...), stored), '"')
	if text != nil {
		dst = fmt.Appendf(dst, `,"row_sum":%q`, rowSum(text, stored))
	}
	return dst
}

func (t *typed) AppendVisible(dst, key, stored []byte, p Purpose) []byte {
	v := reflect.New(t.rowType).Elem()
	text := []byte("null")
	if t.row.Read(new(codec.Reader), stored, v) == nil && gotype.ClearHidden(v) == nil { // a marshaler could show a hidden field
		if row, ok := v.Addr().Interface().(core.TextRow); ok && p != ForDisplay && row.FormatRow() != nil {
			text = row.FormatRow()
		} else if shown, err := ForDisplay.Append(nil, v.Interface()); err == nil {
			text = shown
		}
	}
	return append(append(t.AppendKey(dst, key, ForDisplay), `,"row":`...), text...)
}

// rowText returns the JSON of a stored row, or nil if the row has none. exact means that the JSON alone restores the row.
func (t *typed) rowText(stored []byte, p Purpose) (text []byte, exact bool) {
	v := reflect.New(t.rowType).Elem()
	if t.row.Read(new(codec.Reader), stored, v) != nil {
		return nil, false
	}
	var own core.RowText
	isPart := p == ForExportOfParts
	if row, ok := v.Addr().Interface().(core.TextRow); ok && p != ForDisplay {
		own = row.FormatRow()
		isPart = own == nil && p == ForExport // it only refers to its parts
	}
	if own != nil {
		if again, err := t.ParseRow(json.RawMessage(own), args.FromExport); err == nil && bytes.Equal(again, stored) {
			return own, true
		}
	}
	text, exact = keyjson.ChooseForm(v, stored, p, t.ParseRow)
	if !exact && (own != nil || isPart) {
		return own, false
	}
	return text, exact
}

// Untyped is the Codec of rows whose types are not known.
type Untyped struct{}

var errNoTypes = errors.New("this program does not know its types: use stored_key and stored_row")

// AppendKey implements Codec.
func (Untyped) AppendKey(dst, key []byte, p Purpose) []byte {
	return keyjson.Codec{}.AppendKey(dst, key, p)
}

// AppendLine implements Codec.
func (Untyped) AppendLine(dst, key, stored []byte, _ Purpose) []byte {
	encode := base64.StdEncoding.EncodeToString
	return fmt.Appendf(dst, `,"stored_key":%q,"stored_row":%q`, encode(key), encode(stored))
}

// ParseKey implements Codec.
func (Untyped) ParseKey(json.RawMessage, args.Origin) ([]byte, error) { return nil, errNoTypes }

// ParseRow implements Codec.
func (Untyped) ParseRow(json.RawMessage, args.Origin) ([]byte, error) { return nil, errNoTypes }

// ParseComplete implements Codec.
func (Untyped) ParseComplete(json.RawMessage, args.Origin, *args.Gaps) ([]byte, error) {
	return nil, errNoTypes
}

// AppendVisible implements Codec.
func (u Untyped) AppendVisible(dst, key, _ []byte, p Purpose) []byte {
	return append(u.AppendKey(dst, key, p), `,"row":null`...)
}

// CheckAgreement implements Codec.
func (Untyped) CheckAgreement(json.RawMessage, []byte, string) error { return errNoTypes }

// Check implements Codec.
func (Untyped) Check(_, _ []byte, _ int) error { return nil }

// ErrHeader is the error of Split for the first line of an export, which has no row.
var ErrHeader = errors.New("a line needs table, key and row")

// Split returns the fields of a line. key and row are nil if the line does not have them as JSON.
func Split(line []byte) (fields Fields, key, row json.RawMessage, err error) {
	given, err := jsonwire.Object(line)
	switch {
	case err != nil:
		return fields, nil, nil, err
	case given["op"] != nil:
		return fields, nil, nil, errors.New("this is a change, which rows apply reads")
	case given["table"] != nil:
	case given["value"] != nil || given["then"] != nil:
		return fields, nil, nil, errors.New("it has no table, so it is not from backup rows; the output of export is for import")
	case given["revision"] != nil && given["key"] == nil:
		return fields, nil, nil, ErrHeader
	}
	var wrong string // of several errors, always the same one counts
	for name, raw := range given {
		if failure := fields.set(name, raw); failure != nil && (err == nil || name < wrong) {
			wrong, err = name, failure
		}
	}
	return fields, given["key"], given["row"], err
}

// set sets the field for a member of a line.
func (f *Fields) set(name string, raw json.RawMessage) error {
	var into any
	switch strings.ToLower(name) { // as encoding/json
	case "table":
		into = &f.Table
	case "version":
		into = &f.Version
	case "own_json":
		into = &f.OwnJSON
	case "stored_key":
		into = &f.StoredKey
	case "stored_row":
		into = &f.StoredRow
	case "row_sum":
		into = &f.RowSum
	case "expires":
		f.Expires = raw
		return nil
	default:
		// The note is for the reader. Stored(v0.6.0): rows get of that release printed the JSON of a row as visible, beside stored_row.
		if name == "key" || name == "row" || name == "note" || name == "visible" {
			return nil
		}
		return fmt.Errorf("unknown field %.64q", name)
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return fmt.Errorf("field %q: %w", name, err)
	}
	return nil
}

// ParseExpiry returns the time in the field "expires", or the zero time if there is none.
func ParseExpiry(raw json.RawMessage) (time.Time, error) {
	if raw == nil || string(raw) == "null" {
		return time.Time{}, nil
	}
	if raw[0] != '"' {
		return time.Time{}, fmt.Errorf(`is %s, not a time such as "2026-12-24T18:00:00Z"`, jsonwire.Describe(raw))
	}
	text, err := jsonwire.Text(raw)
	if err != nil {
		return time.Time{}, err
	}
	expiry, err := notation.Time(text)
	switch {
	case err != nil:
		return expiry, fmt.Errorf("is %.40q, which %w", text, err)
	case notation.EpochUnit(expiry.UnixMilli()) == time.Second:
		return expiry, fmt.Errorf("is %.40q, which looks like seconds since 1970 that were mistaken for milliseconds", text)
	}
	return expiry, nil
}
