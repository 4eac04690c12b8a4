package args

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
)

// Draft is a command or query that the application may still change.
type Draft struct {
	// Operation points to the struct.
	Operation any

	codec *Partial
	value reflect.Value
	// given has the argument from the request for each field, or nil.
	given [][]byte
}

// Draft returns a struct of the type t with the arguments from the JSON and from Path, and with its defaults.
func (p *Partial) Draft(t reflect.Type, fromJSON, fromPath [][]byte) (Draft, error) {
	pointer := reflect.New(t)
	d := Draft{Operation: pointer.Interface(), codec: p, value: pointer.Elem(), given: p.padded(fromJSON)}
	for i, arg := range fromPath {
		if arg != nil {
			d.given[i] = arg
		}
	}
	for i := range p.fields {
		f := &p.whole.fields[i]
		if err := f.set(refTo(d.value.FieldByIndex(f.index)), d.given[i], nil); err != nil {
			return d, argumentError(f.name, err)
		}
	}
	return d, nil
}

// Args returns the arguments of the struct as it is now.
//
// A field that the application has left alone keeps the argument from the request. So a default that the caller has left out is
// not sent, and an older release accepts the call as it would from the built-in route.
func (d Draft) Args() ([][]byte, error) { return d.over(slices.Clone(d.given)) }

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

// over replaces the arguments in list whose fields the application sets or has changed. list has one for each field.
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
		if d.codec.set[i] || !sameArg(now, d.given[i]) && !f.isMadeOf(v.Type(), d.given[i], now) {
			list[i] = now
		}
	}
	return whole.finish(list), nil
}

// isMadeOf reports whether arg is what the field, of the type t, is encoded as once it is set from given and from defaults.
func (f *field) isMadeOf(t reflect.Type, given, arg []byte) bool {
	v := reflect.New(t).Elem()
	if f.set(refTo(v), given, nil) != nil {
		return false
	}
	made, err := f.format(v)
	return err == nil && sameArg(made, arg)
}

// sameArg reports whether two arguments are equal. A missing one differs from an empty one.
func sameArg(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
