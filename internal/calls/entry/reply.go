package entry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

// A reply:
//
//	┌─────────┬───────────────┬──────────────────┬─────────────────────────┐
//	│ kind    │ index         │ age, if kind = 2 │ value, or error         │
//	│ u8 0..2 │ uvarint       │ uvarint ns       │                         │
//	└─────────┴───────────────┴──────────────────┴─────────────────────────┘
//
// The index is the revision of the reply. An error is its code and message, each a length (uvarint)
// and bytes, its outcome (u8: 0 not applied, 1 unknown) and a value. A value is its kind (u8),
// followed by nothing for none, u8 for a bool, u64 for a number, length (uvarint) and bytes for
// bytes, or count (uvarint) and values for a list or map.
//
// Example: the integer 300 at revision 17, with KindInt = 2:
//
//	00 | 11 | 02 2c 01 00 00 00 00 00 00

// Kinds of a reply.
const (
	replyValue   = 0
	replyError   = 1
	replyWithAge = 2 // a value with an age
	replyEcho    = 3 // only in the log and the state: see echo.go
)

// Outcomes of an error.
const (
	notApplied     = 0
	outcomeUnknown = 1
)

const (
	// replyBytesMin is the size of the shortest reply: kind, index and the kind of a value.
	replyBytesMin = 3
	// depthMax is the maximum depth of nested lists and maps.
	depthMax = 32
)

// Check returns an error if the encoded reply could not be decoded: because of a value that is
// nested too deeply, or an invalid map. Such a reply must not leave the node that made it.
func Check(reply quorate.Reply) error {
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		return checkValue(e.Value, depthMax)
	}
	return checkValue(reply.Value, depthMax)
}

func checkValue(v quorate.Value, depth int) error {
	switch {
	case v.Kind() != values.KindList && v.Kind() != values.KindMap:
		return nil
	case depth == 0:
		return errTooDeep
	case v.Kind() == values.KindMap && len(v.List())%2 != 0:
		return errOddMap
	}
	for _, element := range v.List() {
		if err := checkValue(element, depth-1); err != nil {
			return err
		}
	}
	return nil
}

var (
	errTooDeep = fmt.Errorf("values are nested more than %d deep", depthMax)
	errOddMap  = errors.New("a map has a key without a value")
)

// AppendReplies appends the number of replies and the encoded replies to dst.
func AppendReplies(dst []byte, replies []quorate.Reply) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	for i := range replies {
		dst = AppendReply(dst, replies[i])
	}
	return dst
}

// ReadReplies decodes what AppendReplies has encoded.
func ReadReplies(data []byte) ([]quorate.Reply, error) {
	dry := reader{data: data, dryRun: true}
	dry.replies()
	if err := dry.finish("reply"); err != nil {
		return nil, err
	}
	r := reader{data: data}
	return r.replies(), r.err
}

// replies decodes a count and replies.
func (r *reader) replies() []quorate.Reply {
	count := r.count(replyBytesMin)
	if count > CallsMax {
		r.fail(fmt.Errorf("%d replies are over the limit of %d", count, CallsMax))
		return nil
	}
	if r.dryRun {
		for i := 0; i < count && r.err == nil; i++ {
			r.reply()
		}
		return nil
	}
	replies := make([]quorate.Reply, count)
	for i := range replies {
		replies[i] = r.reply()
	}
	return replies
}

// AppendReply appends an encoded reply to dst.
func AppendReply(dst []byte, reply quorate.Reply) []byte {
	if reply.Err == nil && reply.Age > 0 {
		dst = binary.AppendUvarint(append(dst, replyWithAge), reply.Revision)
		return appendValue(binary.AppendUvarint(dst, uint64(reply.Age)), reply.Value)
	}
	if reply.Err == nil {
		dst = binary.AppendUvarint(append(dst, replyValue), reply.Revision)
		return appendValue(dst, reply.Value)
	}
	dst = binary.AppendUvarint(append(dst, replyError), reply.Revision)
	return appendError(dst, reply.Err)
}

// ReadReply decodes what AppendReply has encoded.
func ReadReply(data []byte) (quorate.Reply, error) {
	dry := reader{data: data, dryRun: true}
	dry.reply()
	if err := dry.finish("reply"); err != nil {
		return quorate.Reply{}, err
	}
	r := reader{data: data}
	return r.reply(), r.err
}

func (r *reader) reply() quorate.Reply {
	kind := r.byte()
	reply := quorate.Reply{Revision: r.uvarint()}
	switch kind {
	case replyWithAge:
		// An age over the limit becomes negative, which is not valid either.
		if reply.Age = time.Duration(r.uvarint()); reply.Age <= 0 {
			r.fail(errors.New("the age of a reply is out of range"))
		}
		reply.Value = r.value(depthMax)
	case replyValue:
		reply.Value = r.value(depthMax)
	case replyError:
		if e := r.error(); !r.dryRun {
			e.Message, e.Wraps = splitWraps(e.Message)
			reply.Err = e.Err()
		}
	default:
		r.fail(fmt.Errorf("reply of kind %d: %w", kind, ErrNewer))
	}
	return reply
}

func appendError(dst []byte, err error) []byte {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		// The outcome of any other error is unknown.
		e = &quorate.Error{Code: quorate.CodeInternal, Message: err.Error(), OutcomeUnknown: true}
	}
	dst = appendText(dst, string(e.Code))
	fields, _ := core.Hooks.ErrorOf(e)
	dst = appendText(dst, joinWraps(e.Message, fields.Wraps))
	outcome := byte(notApplied)
	if quorate.OutcomeUnknown(e) {
		outcome = outcomeUnknown
	}
	return appendValue(append(dst, outcome), e.Value)
}

func (r *reader) error() core.ErrorFields {
	e := core.ErrorFields{Code: r.text(), Message: r.text()}
	e.OutcomeUnknown = r.byte() != notApplied // anything but this byte is unknown
	e.Value = r.value(depthMax)
	return e
}

func appendText(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(text)))
	return append(dst, text...)
}

func appendValue(dst []byte, v quorate.Value) []byte {
	dst = append(dst, byte(v.Kind()))
	switch v.Kind() {
	case values.KindBool:
		if v.Bool() {
			return append(dst, 1)
		}
		return append(dst, 0)
	case values.KindInt:
		return binary.LittleEndian.AppendUint64(dst, uint64(v.Int()))
	case values.KindUint:
		return binary.LittleEndian.AppendUint64(dst, v.Uint())
	case values.KindFloat:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Float()))
	case values.KindBytes:
		return appendText(dst, v.Text())
	case values.KindList, values.KindMap:
		dst = binary.AppendUvarint(dst, uint64(len(v.List())))
		for _, element := range v.List() {
			dst = appendValue(dst, element)
		}
	}
	return dst
}

func (r *reader) value(depth int) quorate.Value {
	switch kind := values.Kind(r.byte()); kind {
	case values.KindNone:
		return quorate.Value{}
	case values.KindBool:
		return values.Bool(r.byte() == 1)
	case values.KindInt:
		return values.Int(int64(r.uint64()))
	case values.KindUint:
		return values.Uint(r.uint64())
	case values.KindFloat:
		return values.Float(math.Float64frombits(r.uint64()))
	case values.KindBytes:
		return values.Bytes(r.text())
	case values.KindList:
		return values.List(r.values(r.count(1), depth)...)
	case values.KindMap:
		n := r.count(1)
		if n%2 != 0 {
			r.fail(errOddMap)
			return quorate.Value{}
		}
		return values.Map(r.values(n, depth)...)
	default:
		r.fail(fmt.Errorf("value of kind %d: %w", kind, ErrNewer))
		return quorate.Value{}
	}
}

// values decodes n values of a list or map.
func (r *reader) values(n, depth int) []quorate.Value {
	if depth == 0 {
		r.fail(errTooDeep)
		return nil
	}
	if r.dryRun {
		for i := 0; i < n && r.err == nil; i++ {
			r.value(depth - 1)
		}
		return nil
	}
	values := make([]quorate.Value, n)
	for i := range values {
		values[i] = r.value(depth - 1)
	}
	return values
}
