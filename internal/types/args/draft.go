package args

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Draft is a command or query that the application may still change. Partial.Read, ReadParameters or Salvage begins it, and
// Complete makes its struct ready for the application.
type Draft struct {
	// Operation points to the struct.
	Operation any

	codec *Partial
	value reflect.Value
	// given has the argument from the request for each field. It is nil for a field that is missing, or was decoded in place.
	given [][]byte
	// fromStruct is true at the position of each field whose argument always comes from the struct: the application sets the
	// field, or it was decoded in place.
	fromStruct []bool
}

func (p *Partial) newDraft() Draft {
	pointer := reflect.New(p.typ)
	return Draft{Operation: pointer.Interface(), codec: p, value: pointer.Elem(), given: make([][]byte, len(p.fields)), fromStruct: slices.Clone(p.set)}
}

// Read begins a draft with the arguments in a JSON object. It has the errors of FromJSON, and also refuses reserved fields.
func (p *Partial) Read(operation string, body []byte) (Draft, error) {
	object, err := jsonwire.ParseObject(body)
	if err != nil {
		return Draft{}, objectError(err)
	}
	defer object.Release()
	if err := p.checkWithheld(operation, object); err != nil {
		return Draft{}, err
	}
	d := p.newDraft()
	members, err := p.readBody(operation, d.value, object)
	if err != nil {
		return Draft{}, err
	}
	for i := range p.fields {
		if err := d.keep(i, members[i].Raw != nil); err != nil {
			return Draft{}, FieldError(AtPath(p.fields[i].name, err))
		}
	}
	return d, nil
}

// keep prepares the field at a position, which has been read from JSON, for the application.
//
// The application must see the value that the operation will get. Otherwise a check for a nil list would let an empty list pass,
// which then arrives as nil. A plain field has that value once it is normalized, and stays in the struct. Any other field becomes
// its argument, from which Complete sets it as the operation's binder will.
func (d *Draft) keep(position int, given bool) (err error) {
	f := &d.codec.fields[position]
	field := d.value.FieldByIndex(f.index)
	if encoding, isPlain := d.codec.inPlace[position]; isPlain && given {
		d.fromStruct[position] = true
		// A scalar is normal already, and an argument that is an empty list or empty bytes stays so: see keepingEmpty.
		if !gotype.ClassOf(f.typ).IsScalar() && !(f.collection && field.Len() == 0) {
			encoding.Normalize(field)
		}
		return nil
	}
	// An unmarshaler may know further spellings, so whatever it has made of a reserved field is dropped.
	if !slices.Contains(d.codec.withheld, position) {
		d.given[position], err = f.formatRead(field, given)
	}
	field.SetZero()
	return err
}

// Salvage begins a draft with the valid arguments in JSON that Read has refused. It runs no code of the user.
func (p *Partial) Salvage(body []byte) Draft {
	d := p.newDraft()
	if len(body) > guessBytesMax {
		return d
	}
	members, _ := jsonwire.Object(body) // nil for what is no object
	for _, i := range p.shown {
		f := &p.fields[i]
		if f.grouped || gotype.CallsUser(f.typ) {
			continue
		}
		if value, err := f.member(jsonwire.Value{Raw: members[f.name]}); err == nil && value.Raw != nil {
			if arg, err := f.fromJSON(value.Raw); err == nil {
				d.given[i] = arg
			}
		}
	}
	return d
}

// Complete sets the fields of the struct from the arguments in the JSON and from Partial.Path, and from the defaults.
func (d Draft) Complete(fromPath [][]byte) error {
	for i, arg := range fromPath {
		if arg != nil {
			d.given[i] = arg
		}
	}
	for i := range d.codec.whole.fields {
		// This leaves a field alone that was decoded in place, since it has neither an argument nor defaults.
		f := &d.codec.whole.fields[i]
		if err := f.set(refTo(d.value.FieldByIndex(f.index)), d.given[i], nil); err != nil {
			return argumentError(f.name, err)
		}
	}
	return nil
}

// Args returns the arguments of the struct as it is now.
//
// A field that the application has left alone keeps the argument from the request. So a default that the caller has left out is
// not sent, and an older release accepts the call as it would from the built-in route.
//
// The result overwrites the arguments from the request, so Guess may follow only after an error.
func (d Draft) Args() ([][]byte, error) { return d.over(d.given) }

// Guess is GuessFromJSON, with the arguments that the path and the application supply.
func (d Draft) Guess(body []byte) (list [][]byte, ok bool) {
	p := d.codec
	known := make([]Argument, len(p.fields))
	for i := range p.fields {
		known[i] = Argument{Name: p.fields[i].name, Optional: p.fields[i].optional || p.fields[i].hidden}
	}
	guess, ok := GuessFromJSON(known, body)
	if !ok || len(body) > guessBytesMax {
		return guess, ok
	}
	list = p.padded(guess)
	for i, arg := range d.given {
		if arg != nil {
			list[i] = arg
		}
	}
	list, err := d.over(list)
	if err != nil {
		return NoGuess(), true
	}
	if len(guess) > len(p.fields) {
		list = append(p.padded(list), guess[len(p.fields):]...)
	}
	return list, true
}

// over replaces the arguments in list that come from the struct, or whose fields the application has changed. list has one for each field.
func (d Draft) over(list [][]byte) (_ [][]byte, err error) {
	defer gotype.Recover(&err)
	whole := d.codec.whole
	for i := range whole.fields {
		f := &whole.fields[i]
		v := d.value.FieldByIndex(f.index)
		now, err := f.format(v)
		if err != nil {
			return nil, argumentError(f.name, err)
		}
		if d.fromStruct[i] || !sameArg(now, d.given[i]) && !f.isMadeOf(v.Type(), d.given[i], now) {
			list[i] = now
		}
	}
	return trim(list), nil
}

// isMadeOf reports whether arg is what the field, of the type t, is encoded as once it is set from given and from defaults.
func (f *field) isMadeOf(t reflect.Type, given, arg []byte) bool {
	if given == nil && sameArg(arg, f.defaultArg) {
		return true // the usual case needs no decoding
	}
	v := reflect.New(t).Elem()
	if f.set(refTo(v), given, nil) != nil {
		return false
	}
	made, err := f.format(v)
	return err == nil && sameArg(made, arg)
}

// sameArg reports whether two arguments are equal. A missing one differs from an empty one.
func sameArg(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
