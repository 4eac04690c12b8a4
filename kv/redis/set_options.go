package redis

import (
	"errors"
	"math"
	"strconv"

	"github.com/quorate/quorate"
)

// unit is the unit of a time in milliseconds.
type unit int64

const (
	milliseconds unit = 1
	seconds      unit = 1000
)

// expiry is an expire time from the arguments of a command. It is not set if text is nil.
type expiry struct {
	unit     unit
	absolute bool // since 1970, not from now
	text     []byte
}

// args returns the ttl or the until argument of an operation.
func (e expiry) args(command string) (ttl, until []byte, err error) {
	if e.text == nil {
		return nil, nil, nil
	}
	n, err := parseInt(e.text)
	if err != nil {
		return nil, nil, err
	}
	if n <= 0 || n > math.MaxInt64/int64(e.unit) {
		return nil, nil, errInvalidExpire(command)
	}
	ms := n * int64(e.unit)
	if e.absolute {
		return nil, untilArg(ms), nil
	}
	return strconv.AppendInt(nil, ms, 10), nil, nil
}

// options are the options of SET and GETEX.
type options struct {
	expiry                        expiry
	nx, xx, get, keepTTL, persist bool
}

// readOptions parses the options of SET, or of GETEX. An option may occur twice, and the last
// expire time counts. An option that contradicts an earlier one is a syntax error.
func readOptions(args [][]byte, getting bool) (options, error) {
	var o options
	var timed string // EX, PX, EXAT or PXAT
	for i := 0; i < len(args); i++ {
		name := word(args[i])
		lasting := timed == "" && !o.keepTTL && !o.persist
		switch {
		case name == "NX" && !o.xx && !getting:
			o.nx = true
		case name == "XX" && !o.nx && !getting:
			o.xx = true
		case name == "GET" && !getting:
			o.get = true
		case name == "KEEPTTL" && timed == "" && !getting:
			o.keepTTL = true
		case name == "PERSIST" && timed == "" && getting:
			o.persist = true
		case isTime(name) && (lasting || timed == name) && i+1 < len(args):
			i++
			timed = name
			o.expiry = readExpiry(name, args[i])
		default:
			return options{}, errSyntax
		}
	}
	return o, nil
}

func isTime(name string) bool {
	return name == "EX" || name == "PX" || name == "EXAT" || name == "PXAT"
}

// readExpiry returns the expiry of an EX, PX, EXAT or PXAT option.
func readExpiry(name string, text []byte) expiry {
	made := expiry{unit: seconds, absolute: len(name) == len("EXAT"), text: text}
	if name[0] == 'P' {
		made.unit = milliseconds
	}
	return made
}

// conflictValue returns the current value from a CodeConflict error.
func conflictValue(err error) quorate.Value {
	if failure, ok := errors.AsType[*quorate.Error](err); ok {
		return failure.Value
	}
	return quorate.Value{}
}
