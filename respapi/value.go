package respapi

import (
	"math"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/values"
)

// Value is a reply in the Redis protocol. The zero Value is null. Simple, Bulk, Int, Array and
// ErrorReply create other values, and Answer converts any result of an operation, such as a map.
// These methods read it:
//
//	IsNull() bool
//	IsError() bool
//	Text() string       of a string, or of an error with its prefix
//	Int() int64
//	List() []Value      of an array, or the alternating keys and values of a map
//	Equal(w Value) bool
type Value = resp.Value

// Simple returns a simple string, such as OK. Line breaks become spaces.
func Simple(text string) Value { return resp.SimpleValue(text) }

// Bulk returns a bulk string, which may contain any bytes.
func Bulk(text string) Value { return resp.BulkValue(text) }

// Int returns an integer.
func Int(n int64) Value { return resp.IntValue(n) }

// Array returns an array. It retains the slice.
func Array(list ...Value) Value { return resp.ArrayValue(list...) }

// Answer returns the value of a reply in its usual form, null for CodeNotFound, or the error.
func Answer(reply quorate.Reply) Value {
	switch {
	case reply.Err == nil:
		shown, err := callreply.Shown(reply.Value)
		if err != nil {
			return ErrorReply(err)
		}
		return replyValue(shown)
	case quorate.CodeOf(reply.Err) == quorate.CodeNotFound:
		return Value{}
	}
	return ErrorReply(reply.Err)
}

// replyValue converts the result of an operation.
func replyValue(v quorate.Value) Value {
	switch v.Kind() {
	case values.KindBool:
		return resp.BoolValue(v.Bool())
	case values.KindInt:
		return resp.IntValue(v.Int())
	case values.KindUint:
		if v.Uint() > math.MaxInt64 {
			return resp.BigNumberValue(strconv.FormatUint(v.Uint(), 10))
		}
		return resp.IntValue(int64(v.Uint()))
	case values.KindFloat:
		return resp.DoubleValue(v.Float())
	case values.KindBytes:
		return resp.BulkValue(v.Text())
	case values.KindList:
		return resp.ArrayValue(replyValues(v.List())...)
	case values.KindMap:
		return resp.MapValue(replyValues(v.Visible())...)
	}
	return Value{}
}

func replyValues(list []quorate.Value) []Value {
	values := make([]Value, len(list))
	for i, v := range list {
		values[i] = replyValue(v)
	}
	return values
}
