package entry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"time"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/internal/types/packed/layout"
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
	// The data of a packed value is valid. If its bound on the depth is not enough to pass it, the tree decides.
	if content, ok := packed.ContentOf(v); ok && content.Depth <= depth && checkValues(content.Parts, depth-content.Depth) == nil {
		return nil
	}
	switch {
	case v.Kind() != values.KindList && v.Kind() != values.KindMap:
		return nil
	case depth == 0:
		return errTooDeep
	case v.Kind() == values.KindMap && len(v.List())%2 != 0:
		return errOddMap
	}
	return checkValues(v.List(), depth-1)
}

func checkValues(list []quorate.Value, depth int) error {
	for _, element := range list {
		if err := checkValue(element, depth); err != nil {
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
	return AppendRepliesInPieces(dst, replies, nil)
}

// A Spill appends text to dst, like append. It may write bytes out meanwhile, and then returns only those that remain.
type Spill func(dst []byte, text string) []byte

func (s Spill) append(dst []byte, text string) []byte {
	if s == nil {
		return append(dst, text...)
	}
	return s(dst, text)
}

// AppendRepliesInPieces is AppendReplies without a whole copy of the results: it calls spill, if not nil, for their bytes.
func AppendRepliesInPieces(dst []byte, replies []quorate.Reply, spill Spill) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	for i := range replies {
		dst = spill.append(appendReply(dst, &replies[i], spill), "")
	}
	return dst
}

// RepliesSize returns how many bytes AppendReplies appends.
func RepliesSize(replies []quorate.Reply) int {
	size := uvarintSize(uint64(len(replies)))
	for i := range replies {
		size += ReplySize(replies[i])
	}
	return size
}

// ReplySize returns how many bytes AppendReply appends.
func ReplySize(reply quorate.Reply) int {
	size := 1 + uvarintSize(reply.Revision)
	if reply.Err != nil {
		head, value := appendError(nil, reply.Err)
		return size + len(head) + valueSize(value)
	}
	if reply.Age > 0 {
		size += uvarintSize(uint64(reply.Age))
	}
	return size + valueSize(reply.Value)
}

func valueSize(v quorate.Value) (size int) {
	text, elements := packed.Held(v)
	switch kind := v.Kind(); {
	case kind == values.KindNone:
		return 1
	case kind == values.KindBool:
		return 2
	case kind == values.KindBytes:
		return 1 + uvarintSize(uint64(len(text))) + len(text)
	case kind != values.KindList && kind != values.KindMap:
		return 1 + 8
	case text != "": // it is packed, and one byte stands for each part
		size = len(text) - len(elements)
	default:
		size = 1 + uvarintSize(uint64(len(elements)))
	}
	for _, element := range elements {
		size += valueSize(element)
	}
	return size
}

func uvarintSize(n uint64) int { return (bits.Len64(n|1) + 6) / 7 }

// ReadReplies decodes what AppendReplies has encoded.
func ReadReplies(data []byte) ([]quorate.Reply, error) { return readReplies(data, false) }

// ReadRepliesText is ReadReplies for a string, which a result may then share instead of copying it.
func ReadRepliesText(text string) ([]quorate.Reply, error) {
	return readReplies(unsafe.Slice(unsafe.StringData(text), len(text)), true) // a reader never writes to its data
}

func readReplies(data []byte, immutable bool) ([]quorate.Reply, error) {
	dry := reader{data: data, dryRun: true}
	dry.replies()
	if err := dry.finish("reply"); err != nil {
		return nil, err
	}
	r := reader{data: data, immutable: immutable}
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
		r.lastReply = i == count-1
		replies[i] = r.reply()
	}
	return replies
}

// AppendReply appends an encoded reply to dst.
func AppendReply(dst []byte, reply quorate.Reply) []byte { return appendReply(dst, &reply, nil) }

func appendReply(dst []byte, reply *quorate.Reply, spill Spill) []byte {
	if reply.Err == nil && reply.Age > 0 {
		dst = binary.AppendUvarint(append(dst, replyWithAge), reply.Revision)
		return appendValue(binary.AppendUvarint(dst, uint64(reply.Age)), reply.Value, spill)
	}
	if reply.Err == nil {
		dst = binary.AppendUvarint(append(dst, replyValue), reply.Revision)
		return appendValue(dst, reply.Value, spill)
	}
	dst, value := appendError(binary.AppendUvarint(append(dst, replyError), reply.Revision), reply.Err)
	return appendValue(dst, value, spill)
}

// ReadReply decodes what AppendReply has encoded.
func ReadReply(data []byte) (quorate.Reply, error) {
	dry := reader{data: data, dryRun: true}
	dry.reply()
	if err := dry.finish("reply"); err != nil {
		return quorate.Reply{}, err
	}
	r := reader{data: data, lastReply: true}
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
		reply.Value = r.value()
	case replyValue:
		reply.Value = r.value()
	case replyError:
		if e := r.error(); !r.dryRun {
			e.Message, e.Wraps = splitWraps(e.Message)
			e.AddReasonOfText() // Mixed(v0.7.0): its errors have no reasons
			reply.Err = e.Err()
		}
	default:
		r.fail(fmt.Errorf("reply of kind %d: %w", kind, ErrNewer))
	}
	return reply
}

// appendError appends an error up to its value, which it returns.
func appendError(dst []byte, err error) ([]byte, quorate.Value) {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		// The outcome of any other error is unknown.
		e = &quorate.Error{Code: quorate.CodeInternal, Message: err.Error(), OutcomeUnknown: true}
	}
	dst = appendText(dst, string(e.Code))
	fields := bridge.ErrorFields(e)
	dst = appendText(dst, joinWraps(e.Message, fields.Wraps))
	outcome := byte(notApplied)
	if quorate.OutcomeUnknown(e) {
		outcome = outcomeUnknown
	}
	return append(dst, outcome), e.Value
}

func (r *reader) error() core.ErrorFields {
	e := core.ErrorFields{Code: r.text(), Message: r.text()}
	e.OutcomeUnknown = r.byte() != notApplied // anything but this byte is unknown
	e.Value = packed.Unpack(r.value())
	return e
}

func appendText(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(text)))
	return append(dst, text...)
}

func appendValue(dst []byte, v quorate.Value, spill Spill) []byte {
	if content, ok := packed.ContentOf(v); ok {
		rest := content.Data
		for _, part := range content.Parts {
			var before string
			before, rest = layout.CutAtPart(rest)
			dst = appendValue(spill.append(dst, before), part, spill)
		}
		return spill.append(dst, rest)
	}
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
		return spill.append(binary.AppendUvarint(dst, uint64(len(v.Text()))), v.Text())
	case values.KindList, values.KindMap:
		dst = binary.AppendUvarint(dst, uint64(len(v.List())))
		for _, element := range v.List() {
			dst = spill.append(appendValue(dst, element, spill), "")
		}
	}
	return dst
}

// value decodes a value. A list or map stays packed.
func (r *reader) value() quorate.Value {
	from := r.at
	if r.dryRun {
		r.skipValues(1, depthMax)
		return quorate.Value{}
	}
	switch values.Kind(r.byte()) { // the dry run has checked it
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
	}
	if r.lastReply {
		r.at = len(r.data) // a reply ends with its value, and the dry run has found nothing after the last reply
	} else {
		r.at = from
		r.skipValues(1, depthMax)
	}
	data := r.data[from:r.at]
	if r.immutable && 2*len(data) > len(r.data) { // a small result must not keep a large frame in memory
		return packed.FromWire(unsafe.String(&data[0], len(data)), depthMax)
	}
	return packed.FromWire(string(data), depthMax)
}

// skipValues checks and skips n values, in which lists and maps may be nested to a depth.
func (r *reader) skipValues(n, depth int) {
	for ; n > 0 && r.err == nil; n-- {
		switch kind := values.Kind(r.byte()); kind {
		case values.KindNone:
		case values.KindBool:
			r.skip(1)
		case values.KindInt, values.KindUint, values.KindFloat:
			r.skip(8)
		case values.KindBytes:
			r.skip(r.uvarint())
		case values.KindList, values.KindMap:
			switch count := r.count(1); {
			case kind == values.KindMap && count%2 != 0:
				r.fail(errOddMap)
			case depth == 0:
				r.fail(errTooDeep)
			default:
				r.skipValues(count, depth-1)
			}
		default:
			r.fail(fmt.Errorf("value of kind %d: %w", kind, ErrNewer))
		}
	}
}

func (r *reader) skip(n uint64) {
	if n > uint64(r.left()) {
		r.fail(errTruncated)
		return
	}
	r.at += int(n)
}
