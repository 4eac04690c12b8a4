package lua

import (
	"math"
	"slices"

	"github.com/yuin/gopher-lua"
)

// jsonOptions are the settings of one cjson module. Those of the global one last for one run: in Redis they would
// change the scripts of all clients.
type jsonOptions struct {
	// A list is sparse if it is longer than sparseSafe and has less than one element for each sparseRatio.
	// It becomes an object if sparseConvert is on, and is refused otherwise.
	sparseConvert, sparseRatio, sparseSafe int
	// The depths have no effect above jsonDepthMax.
	encodeDepth, decodeDepth int
	precision                int
	// keepBuffer has no effect: encoders begin with an empty buffer in any case.
	keepBuffer int
	// encodeInvalid and decodeInvalid are for numbers that JSON does not have, such as NaN.
	encodeInvalid, decodeInvalid int
}

// Values of the options that are switches.
const (
	optionOff = iota
	optionOn
	optionNull
)

func newJSONOptions() jsonOptions {
	return jsonOptions{
		sparseRatio: 2, sparseSafe: 10, encodeDepth: jsonDepthMax, decodeDepth: jsonDepthMax, precision: 14,
		keepBuffer: optionOn, decodeInvalid: optionOn,
	}
}

// jsonOptionFunctions returns the functions of cjson that set options, and return their values.
func jsonOptionFunctions(options func(*lua.LState) *jsonOptions) map[string]lua.LGFunction {
	with := func(count int, set func(l *lua.LState, o *jsonOptions)) lua.LGFunction {
		return func(l *lua.LState) int {
			if l.GetTop() > count {
				argError(l, count+1, "found too many arguments")
			}
			for l.GetTop() < count {
				l.Push(lua.LNil)
			}
			set(l, options(l))
			return count
		}
	}
	return map[string]lua.LGFunction{
		"encode_sparse_array": with(3, func(l *lua.LState, o *jsonOptions) {
			switchOption(l, &o.sparseConvert, "off", "on")
			integerOption(l, 2, &o.sparseRatio, 0, math.MaxInt32)
			integerOption(l, 3, &o.sparseSafe, 0, math.MaxInt32)
		}),
		"encode_max_depth":        with(1, func(l *lua.LState, o *jsonOptions) { integerOption(l, 1, &o.encodeDepth, 1, math.MaxInt32) }),
		"decode_max_depth":        with(1, func(l *lua.LState, o *jsonOptions) { integerOption(l, 1, &o.decodeDepth, 1, math.MaxInt32) }),
		"encode_number_precision": with(1, func(l *lua.LState, o *jsonOptions) { integerOption(l, 1, &o.precision, 1, 14) }),
		"encode_keep_buffer":      with(1, func(l *lua.LState, o *jsonOptions) { switchOption(l, &o.keepBuffer, "off", "on") }),
		"encode_invalid_numbers":  with(1, func(l *lua.LState, o *jsonOptions) { switchOption(l, &o.encodeInvalid, "off", "on", "null") }),
		"decode_invalid_numbers":  with(1, func(l *lua.LState, o *jsonOptions) { switchOption(l, &o.decodeInvalid, "off", "on") }),
	}
}

// integerOption sets an option to argument i unless that is nil, and pushes its value.
func integerOption(l *lua.LState, i int, option *int, least, most float64) {
	if l.Get(i) != lua.LNil {
		n := math.Trunc(float64(numberArgument(l, i)))
		if !(least <= n && n <= most) {
			argError(l, 1, "expected integer between "+formatNumber(least, 14)+" and "+formatNumber(most, 14))
		}
		*option = int(n)
	}
	l.Push(lua.LNumber(*option))
}

// switchOption is integerOption for a first argument that is a boolean or one of the names.
func switchOption(l *lua.LState, option *int, names ...string) {
	switch l.Get(1) {
	case lua.LNil:
	case lua.LFalse:
		*option = optionOff
	case lua.LTrue:
		*option = optionOn
	default:
		name := textArgument(l, 1)
		if !slices.Contains(names, name) {
			argError(l, 1, "invalid option '"+name+"'")
		}
		*option = slices.Index(names, name)
	}
	if *option == optionNull {
		l.Push(lua.LString("null"))
	} else {
		l.Push(lua.LBool(*option == optionOn))
	}
}
