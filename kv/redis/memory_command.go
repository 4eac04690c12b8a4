package redis

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// memorySamples is how many elements of a collection MEMORY USAGE looks at. It estimates the others.
const memorySamples = 100

// memory is MEMORY USAGE key [SAMPLES count]. It returns the bytes that a key and its value take before
// they are compressed.
func memory(view *quorate.View, args [][]byte) (quorate.Value, error) {
	switch name := word(args[0]); {
	case name != "USAGE":
		return quorate.Value{}, refuse(newError("MEMORY " + name + " is not supported"))
	case len(args) == 2:
	case len(args) != 4 || word(args[2]) != "SAMPLES":
		return quorate.Value{}, refuse(errSyntax)
	}
	value := keyValues.Load(view, string(args[1]))
	switch typ := kv.TypeOf(value); {
	case value.Kind() == values.KindNone:
		return quorate.Value{}, nil
	case typ != kv.TypeString:
		e, err := load(view, args[1], typ)
		if err != nil {
			return quorate.Value{}, err
		}
		sampled := min(e.len(), memorySamples)
		samples, err := e.slice(0, sampled)
		bytes := 0
		for _, sample := range samples {
			bytes += valueBytes(sample)
		}
		return values.Int(int64(len(args[1]) + bytes*e.len()/max(sampled, 1))), err
	}
	return values.Int(int64(len(args[1]) + valueBytes(value))), nil
}

// valueBytes returns the most that a value takes in a row.
func valueBytes(v quorate.Value) int {
	switch v.Kind() {
	case values.KindBytes:
		return len(v.Text()) + 4
	case values.KindBool:
		return 2
	case values.KindList: // the fields of an entry
		bytes := 4
		for _, field := range v.List() {
			bytes += valueBytes(field)
		}
		return bytes
	}
	return 11 // an integer or a score
}
