package redis

import (
	"math"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// expiryCommands returns the commands about expiry.
func expiryCommands() []respapi.Command {
	return []respapi.Command{
		expireCommand("EXPIRE", "expire", expiry{unit: seconds}),
		expireCommand("PEXPIRE", "pexpire", expiry{unit: milliseconds}),
		expireCommand("EXPIREAT", "expireat", expiry{unit: seconds, absolute: true}),
		expireCommand("PEXPIREAT", "pexpireat", expiry{unit: milliseconds, absolute: true}),
		ttlCommand("TTL", seconds, ttlOf),
		ttlCommand("PTTL", milliseconds, ttlOf),
		ttlCommand("EXPIRETIME", seconds, untilOf),
		ttlCommand("PEXPIRETIME", milliseconds, untilOf),
		{Name: "PERSIST", Call: operation("PERSIST"), Reply: replyWith(oneOrZero)},
	}
}

// expireCommand returns EXPIRE key time [NX | XX | GT | LT], or one of its variants. The time may
// be in the past, or negative.
func expireCommand(name, command string, form expiry) respapi.Command {
	return respapi.Command{
		Name:  name,
		Reply: replyWith(oneOrZero, mapError(quorate.CodeOverflow, errInvalidExpire(command))),
		Call: func(args [][]byte) (quorate.Call, error) {
			conditions, err := readConditions(args[2:])
			if err != nil {
				return quorate.Call{}, err
			}
			n, err := parseInt(args[1])
			if err != nil {
				return quorate.Call{}, err
			}
			each := int64(form.unit)
			if n > math.MaxInt64/each || n < math.MinInt64/each {
				return quorate.Call{}, errInvalidExpire(command)
			}
			made := [][]byte{args[0], strconv.AppendInt(nil, n*each, 10), nil}
			if form.absolute {
				made[1], made[2] = nil, untilArg(n*each)
			}
			return call("EXPIRE", append(made, conditions...)...)
		},
	}
}

// untilArg returns the argument until for milliseconds since 1970. Redis takes any number at its word, and package kv
// refuses one that looks like another unit. Those are in 1970 or after the latest expiry, so another number has the
// same effect.
func untilArg(ms int64) []byte {
	switch notation.EpochUnit(ms) {
	case time.Second:
		ms = 1
	case time.Microsecond, time.Nanosecond:
		ms = math.MaxInt64
	}
	return strconv.AppendInt(nil, ms, 10)
}

// readConditions parses the options of EXPIRE: nx, xx, gt and lt.
func readConditions(args [][]byte) ([][]byte, error) {
	var nx, xx, gt, lt bool
	for _, arg := range args {
		switch word(arg) {
		case "NX":
			nx = true
		case "XX":
			xx = true
		case "GT":
			gt = true
		case "LT":
			lt = true
		default:
			return nil, newError("Unsupported option " + cstring(arg))
		}
	}
	switch {
	case nx && (xx || gt || lt):
		return nil, newError("NX and XX, GT or LT options at the same time are not compatible")
	case gt && lt:
		return nil, newError("GT and LT options at the same time are not compatible")
	}
	return [][]byte{on(nx), on(xx), on(gt), on(lt)}, nil
}

// Replies of TTL and its variants.
const (
	noKey    = -2
	noExpiry = -1
)

// ttlCommand returns TTL key, or one of its variants.
func ttlCommand(name string, unit unit, of func(kv.Lifetime) *int64) respapi.Command {
	return respapi.Command{
		Name: name,
		Call: operation("TTL"),
		Reply: replyWith(func(v quorate.Value) respapi.Value {
			var life kv.Lifetime
			if err := v.Into(&life); err != nil {
				return respapi.ErrorReply(err)
			}
			at := of(life)
			if at == nil {
				return respapi.Int(noExpiry)
			}
			return respapi.Int(rounded(*at, unit))
		}, errorReply{quorate.CodeNotFound, respapi.Int(noKey)}),
	}
}

func ttlOf(l kv.Lifetime) *int64   { return l.TTL }
func untilOf(l kv.Lifetime) *int64 { return l.Until }

// rounded converts milliseconds to a unit, to the nearest.
func rounded(ms int64, unit unit) int64 { return (ms + int64(unit)/2) / int64(unit) }
