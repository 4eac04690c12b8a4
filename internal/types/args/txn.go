package args

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// TxnName is the name of the operation that runs several calls as one command. Each service has it.
const TxnName = "TXN"

// Txn is the arguments of TXN. It runs Then if all conditions are met, and Else otherwise. The
// first call that fails undoes the others, and its error is that of the transaction; with Each,
// only that call is undone, and its error is one of the results.
type Txn struct {
	If   []Condition
	Then []Call
	Else []Call
	Each bool
}

// Call is a call in a transaction.
type Call struct {
	Name string
	Args [][]byte
	// repeats is 1 plus the position in Then of an earlier call with the same first argument, or 0: see txn_repeats.go.
	repeats int
}

// Condition is a query and its expected result or error.
type Condition struct {
	Call   Call
	Equals values.Value
	Fails  string // if not empty, the code of the expected error
}

// The arguments of a transaction, by position:
//
//	mode             "all", "each" or "repeats" (txn_repeats.go)
//	number of conditions, number of calls in Then
//	conditions       each a call, followed by = and JSON, or by ! and a code
//	calls            those of Then, and then those of Else
//
// A call is its name, the number of its arguments, and the arguments.
//
// Example: if GET k is 1 then PUT k 2 is
//
//	all 1 1  GET 1 k =1  PUT 2 k 2

const (
	modeAll  = "all"
	modeEach = "each"
)

// The first byte of the expectation of a condition.
const (
	markEquals = '='
	markFails  = '!'
)

// Encode returns the transaction as arguments.
func (t Txn) Encode() ([][]byte, error) {
	mode := modeAll
	if t.Each {
		mode = modeEach
	}
	if slices.ContainsFunc(t.Then, Call.Repeats) {
		mode = modeRepeats
	}
	args := [][]byte{[]byte(mode), decimal(len(t.If)), decimal(len(t.Then))}
	for _, condition := range t.If {
		expectation, err := condition.encodeExpectation()
		if err != nil {
			return nil, err
		}
		args = append(condition.Call.append(args), expectation)
	}
	for _, call := range slices.Concat(t.Then, t.Else) {
		args = call.append(args)
	}
	return args, nil
}

func decimal(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }

func (c Call) append(args [][]byte) [][]byte {
	if c.Repeats() {
		return c.appendRepeating(args)
	}
	return append(append(args, []byte(c.Name), decimal(len(c.Args))), c.Args...)
}

func (c Condition) encodeExpectation() ([]byte, error) {
	if c.Fails != "" {
		return append([]byte{markFails}, c.Fails...), nil
	}
	return untyped(c.Equals).AppendJSON([]byte{markEquals})
}

// untyped returns a value whose JSON is its exact form, even if it is made of the replies of an Executor.
func untyped(v values.Value) values.Value {
	if v.Kind() != values.KindList {
		return v.As(nil)
	}
	list := make([]values.Value, len(v.List()))
	for i, element := range v.List() {
		list[i] = untyped(element)
	}
	return values.List(list...)
}

// DecodeTxn returns the transaction that Encode has encoded.
func DecodeTxn(args [][]byte) (Txn, error) {
	d := txnDecoder{args: args}
	t := Txn{}
	switch mode := string(d.next()); mode {
	case modeAll:
	case modeEach, modeRepeats:
		t.Each = true
	default:
		return Txn{}, errorf("", "the mode of a transaction is %.40q, not %s or %s", mode, modeAll, modeEach)
	}
	conditions, then := d.count(), d.count()
	for len(t.If) < conditions && d.err == nil {
		t.If = append(t.If, d.condition())
	}
	for len(d.args) > 0 && d.err == nil {
		switch {
		case len(t.Then) == then:
			t.Else = append(t.Else, d.call())
		case HasRepeats(args):
			t.Then = append(t.Then, d.callOrRepeat(t.Then))
		default:
			t.Then = append(t.Then, d.call())
		}
	}
	if d.err == nil && len(t.Then) < then {
		d.err = errorf("", "a transaction has %d calls, want %d", len(t.Then), then)
	}
	return t, d.err
}

// txnDecoder consumes the arguments of a transaction.
type txnDecoder struct {
	args   [][]byte // the remaining ones
	values jsonDecoder
	err    error
}

func (d *txnDecoder) next() []byte {
	if len(d.args) == 0 {
		if d.err == nil {
			d.err = errorf("", "the arguments of a transaction end too early")
		}
		return nil
	}
	arg := d.args[0]
	d.args = d.args[1:]
	return arg
}

// count reads the number of elements that follow, which cannot exceed the number of arguments.
func (d *txnDecoder) count() int { return d.parseCount(d.next()) }

func (d *txnDecoder) parseCount(arg []byte) int {
	n, err := strconv.ParseUint(string(arg), 10, 32)
	if (err != nil || n > uint64(len(d.args))) && d.err == nil {
		d.err = errorf("", "a transaction has the invalid count %.40q, want at most %d", arg, len(d.args))
	}
	if d.err != nil {
		return 0
	}
	return int(n)
}

func (d *txnDecoder) call() Call {
	name := string(d.next())
	return Call{Name: name, Args: d.take(d.count())}
}

// take returns the next n arguments, which must exist.
func (d *txnDecoder) take(n int) (taken [][]byte) {
	if n > 0 {
		taken, d.args = d.args[:n:n], d.args[n:]
	}
	return taken
}

func (d *txnDecoder) condition() Condition {
	c := Condition{Call: d.call()}
	expectation := d.next()
	switch {
	case d.err != nil:
	case len(expectation) > 1 && expectation[0] == markFails:
		c.Fails = string(expectation[1:])
	case len(expectation) > 1 && expectation[0] == markEquals:
		if c.Equals, d.err = d.values.anyValue(expectation[1:], valueDepthMax); d.err != nil {
			d.err = errorf("", "what a condition expects %v", d.err)
		}
	default:
		d.err = errorf("", "a condition expects %.40q, which is neither a value nor a code", expectation)
	}
	return c
}

// TxnCodec converts the arguments of TXN in one service.
type TxnCodec struct {
	// Lookup returns the codec of an operation by its name, in upper or lower case, or why a
	// transaction cannot contain it.
	Lookup func(name string) (Codec, error)
	// Operations returns the operations that a transaction can contain.
	Operations func() []TxnOperation
	// OwnResult returns Signature.OwnResult of an operation that Lookup has found, by its name in upper case.
	OwnResult func(name string) reflect.Type
}

// TxnOperation is an operation that a transaction can contain.
type TxnOperation struct {
	Name   string
	Writes bool
	Codec  Codec
}

// Usage implements Codec.
func (TxnCodec) Usage() string {
	return `if (list, optional), then (list, optional), else (list, optional), each (bool, optional); ` +
		`an element is {"<operation>":{<fields>}}, and each element of if also has "equals" or "fails"`
}

// Newer implements Codec.
func (c TxnCodec) Newer(args [][]byte) bool {
	t, err := DecodeTxn(args)
	if err != nil {
		return true // it was checked before it went into the log
	}
	newer := func(call Call) bool {
		codec, err := c.Lookup(call.Name)
		return err != nil || codec.Newer(call.Args)
	}
	return slices.ContainsFunc(t.If, func(c Condition) bool { return newer(c.Call) }) ||
		slices.ContainsFunc(slices.Concat(t.Then, t.Else), newer)
}

// FromText implements Codec.
func (c TxnCodec) FromText(operation string, text [][]byte) ([][]byte, error) {
	if len(text) != 1 {
		return nil, errorf("", "%s takes one JSON object: %s", operation, c.Usage())
	}
	return c.FromJSON(operation, text[0])
}

// FromJSON implements Codec.
func (c TxnCodec) FromJSON(operation string, body []byte) ([][]byte, error) {
	object, err := jsonwire.ParseObject(body)
	if err != nil {
		return nil, objectError(err)
	}
	defer object.Release()
	given, err := object.Fields()
	if err != nil {
		return nil, objectError(err)
	}
	var t Txn
	d := txnJSONDecoder{codec: c}
	for _, name := range slices.Sorted(maps.Keys(given)) { // of several errors always the same one
		value := given[name]
		switch name {
		case "if":
			t.If, err = decodeEach(value, name, d.condition)
		case "then":
			t.Then, err = decodeEach(value, name, d.call)
		case "else":
			t.Else, err = decodeEach(value, name, d.call)
		case "each":
			if t.Each, err = jsonBool(value.Raw); err != nil {
				err = errorf(name, "field %q %v", name, err)
			}
		default:
			err = errorf(name, "field %.64q is not known: %s takes %s", name, operation, c.Usage())
		}
		if err != nil {
			return nil, err
		}
	}
	return t.Encode()
}

// txnJSONDecoder decodes the calls and conditions of a transaction, and stops at the first that
// exceeds a limit.
type txnJSONDecoder struct {
	codec  TxnCodec
	values jsonDecoder // of the expected results
	args   int         // of all calls as Encode returns them, up to CountMax
}

// decodeEach decodes each element of a list, which may be null.
func decodeEach[T any](value jsonwire.Value, name string, decode func(jsonwire.Value) (T, error)) ([]T, error) {
	if value.IsNull() {
		return nil, nil
	}
	elements, err := value.Elements()
	if err != nil {
		return nil, errorf(name, "field %q %v", name, err)
	}
	list := make([]T, elements.Len)
	for i := range list {
		if list[i], err = decode(elements.Next()); err != nil {
			path := fmt.Sprintf("%s[%d]", name, i)
			return nil, &Error{Field: JoinPath(path, fieldOfError(err)), Message: path + ": " + err.Error(), cause: err}
		}
	}
	return list, nil
}

func fieldOfError(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Field
	}
	return ""
}

// call decodes {"put":{"key":1,"value":2}}.
func (d *txnJSONDecoder) call(value jsonwire.Value) (Call, error) {
	fields, err := value.Fields()
	if err != nil {
		return Call{}, objectError(err)
	}
	return d.onlyCall(fields)
}

// condition decodes {"get":{"key":1},"equals":2}.
func (d *txnJSONDecoder) condition(value jsonwire.Value) (condition Condition, err error) {
	fields, err := value.Fields()
	if err != nil {
		return condition, objectError(err)
	}
	equals, hasEquals := fields["equals"]
	fails, hasFails := fields["fails"]
	delete(fields, "equals")
	delete(fields, "fails")
	if hasEquals == hasFails {
		return condition, errorf("", `a condition must have either "equals" or "fails"`)
	}
	if hasFails {
		code, err := jsonwire.Bytes(fails.Raw, "a string")
		if err != nil || code == "" {
			return condition, errorf("fails", `field "fails" is %s, not a code such as "not_found"`, jsonwire.Describe(fails.Raw))
		}
		condition.Fails = code
	}
	if condition.Call, err = d.onlyCall(fields); err != nil || hasFails {
		return condition, err
	}
	if condition.Equals, err = d.expected(d.codec.OwnResult(condition.Call.Name), equals); err != nil {
		return condition, errorf("equals", `field "equals" %v`, err)
	}
	return condition, nil
}

// expected returns the exact form of an expected result. If the result has its own type, the value is read like an argument
// of that type.
func (d *txnJSONDecoder) expected(own reflect.Type, value jsonwire.Value) (values.Value, error) {
	raw := value.Raw
	if own == nil {
		return d.values.anyValue(raw, valueDepthMax)
	}
	v := reflect.New(own).Elem()
	if err := (&jsonDecoder{compares: true}).decode(v, value); err != nil {
		if string(raw) == "null" {
			return values.Value{}, nil
		}
		return values.Value{}, err
	}
	exact, err := values.Of(v.Interface())
	if err == nil {
		raw, err = exact.MarshalJSON()
	}
	if err != nil {
		return values.Value{}, fmt.Errorf("is not valid: %w", err)
	}
	if exact.Kind() == values.KindMap {
		return values.Value{}, fmt.Errorf("cannot be compared with a %s, which is stored by its fields: use a query that returns one field", own)
	}
	return d.values.anyValue(raw, valueDepthMax)
}

// onlyCall decodes the one call that an object must have.
func (d *txnJSONDecoder) onlyCall(fields map[string]jsonwire.Value) (Call, error) {
	if len(fields) != 1 {
		return Call{}, errorf("", "%d fields name an operation, not 1", len(fields))
	}
	for name, body := range fields {
		codec, err := d.codec.Lookup(name)
		if err != nil {
			return Call{}, err
		}
		operation := strings.ToUpper(name)
		args, err := fromParsed(codec, operation, body)
		if e, ok := errors.AsType[*Error](err); ok {
			e.Field = JoinPath(strings.ToLower(operation), e.Field)
		}
		if d.args += 2 + len(args); d.args > CountMax && err == nil { // see Call.append
			err = errorf("", "the transaction has more than %d arguments and names", CountMax)
		}
		return Call{Name: operation, Args: args}, err
	}
	return Call{}, nil
}

// fromParsed is Codec.FromJSON for a part of a body that is parsed.
func fromParsed(codec Codec, operation string, body jsonwire.Value) ([][]byte, error) {
	if c, ok := codec.(*StructCodec); ok {
		return c.fromObject(operation, body)
	}
	return codec.FromJSON(operation, body.Raw)
}

// valueDepthMax bounds the nesting of lists in the expected result of a condition.
const valueDepthMax = 8

// anyValue parses a JSON value that is not an object: there would be several ways to compare a
// Value with one.
func (d *jsonDecoder) anyValue(raw json.RawMessage, depth int) (v values.Value, err error) {
	raw = bytes.Trim(raw, jsonwire.Space)
	switch {
	case !json.Valid(raw):
		return v, fmt.Errorf("is not JSON")
	case raw[0] == 'n':
		return values.Value{}, nil
	case raw[0] == 't' || raw[0] == 'f':
		return values.Bool(raw[0] == 't'), nil
	case jsonwire.IsNumber(raw):
		return parseAnyNumber(raw)
	case raw[0] == '[' && depth == 0:
		return v, fmt.Errorf("has lists that are nested more than %d deep", valueDepthMax)
	case raw[0] == '[':
		elements, err := jsonwire.List(raw)
		if err == nil {
			err = d.count(len(elements))
		}
		if err != nil {
			return v, err
		}
		list := make([]values.Value, len(elements))
		for i, element := range elements {
			if list[i], err = d.anyValue(element, depth-1); err != nil {
				return v, err
			}
		}
		return values.List(list...), nil
	}
	text, err := jsonwire.Bytes(raw, "a value")
	return values.Bytes(text), err
}

// parseAnyNumber parses a JSON number: an integer of 64 bits if it has the value of one, and else
// the nearest float.
func parseAnyNumber(raw []byte) (values.Value, error) {
	if digits, err := jsonwire.Integer(raw); err == nil {
		if n, err := strconv.ParseInt(string(digits), 10, 64); err == nil {
			return values.Int(n), nil
		}
		if n, err := strconv.ParseUint(string(digits), 10, 64); err == nil {
			return values.Uint(n), nil
		}
	}
	f, err := strconv.ParseFloat(string(raw), 64)
	if err != nil {
		return values.Value{}, fmt.Errorf("is %s, which does not fit a number of 64 bits", jsonwire.Describe(raw))
	}
	return values.Float(f), nil
}

// Arguments implements Codec.
func (TxnCodec) Arguments() []Argument { return nil }
