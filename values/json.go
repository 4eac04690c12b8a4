package values

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// MarshalJSON returns the canonical JSON of the value. Bytes are a string if they are valid UTF-8
// and {"base64":"…"} otherwise; for a key of a map, the text of that object is the name. A float that
// JSON cannot represent is a string. A result of an Executor is written as Shown returns it, and its Go strings
// are always strings, with U+FFFD for each byte that is not UTF-8.
func (v Value) MarshalJSON() ([]byte, error) { return v.AppendJSON(nil) }

// AppendJSON appends the result of MarshalJSON to dst.
func (v Value) AppendJSON(dst []byte) ([]byte, error) { return v.appendJSON(dst, nil) }

// pieceBytes is the size of the pieces of WriteJSON. Three bytes are four in base64.
const pieceBytes = 3 * 16 << 10

// WriteJSON writes the result of MarshalJSON in pieces, so that writing a large value needs
// little additional memory.
func (v Value) WriteJSON(w io.Writer) error {
	flush := func(dst []byte) ([]byte, error) {
		if len(dst) < pieceBytes {
			return dst, nil
		}
		_, err := w.Write(dst)
		return dst[:0], err
	}
	rest, err := v.appendJSON(nil, flush)
	if err == nil {
		_, err = w.Write(rest)
	}
	return err
}

// appendJSON is AppendJSON. It calls flush, if not nil, after each piece.
func (v Value) appendJSON(dst []byte, flush func([]byte) ([]byte, error)) ([]byte, error) {
	return new(cursor).appendJSON(dst, itemOf(&v), nil, flush)
}

// appendJSON appends the item that c has just read. p is the plan of its Go type, or nil if that is unknown.
func (c *cursor) appendJSON(dst []byte, it item, p *plan, flush func([]byte) ([]byte, error)) ([]byte, error) {
	if it.part != nil && it.part.form != plain {
		return it.part.appendShown(dst, flush)
	}
	switch it.kind {
	case KindNone:
		return append(dst, "null"...), nil
	case KindBool:
		return strconv.AppendBool(dst, it.num == 1), nil
	case KindInt:
		return strconv.AppendInt(dst, int64(it.num), 10), nil
	case KindUint:
		return strconv.AppendUint(dst, it.num, 10), nil
	case KindFloat:
		f := math.Float64frombits(it.num)
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return strconv.AppendQuote(dst, Float(f).String()), nil
		}
		return strconv.AppendFloat(dst, f, 'g', -1, 64), nil
	case KindBytes:
		return appendText(dst, it.text(), p.wantsText(), flush)
	}
	elements, count := c.enter(it, new(cursor))
	if it.kind == KindList {
		return elements.appendJSONList(dst, count, p.part(0, ""), flush)
	}
	return elements.appendJSONMap(dst, count, p, flush)
}

// appendShown is appendJSON for a value that is not plain.
func (v Value) appendShown(dst []byte, flush func([]byte) ([]byte, error)) ([]byte, error) {
	if v.form == cutText {
		return appendText(dst, v.text, true, flush)
	}
	if v.form >= firstMark {
		if m := v.form.mark(); m.isShown {
			v.form = plain
			return new(cursor).appendJSON(dst, itemOf(&v), m.plan, flush)
		}
	}
	if v.form != literal {
		shown, err := v.shown()
		if err != nil {
			return nil, err
		}
		return shown.appendJSON(dst, flush)
	}
	if !strings.ContainsAny(v.text, "\r\n") {
		return append(dst, v.text...), nil
	}
	line := bytes.NewBuffer(dst) // watches and exports have one value in each line
	err := json.Compact(line, []byte(v.text))
	return line.Bytes(), err
}

func (c *cursor) appendJSONList(dst []byte, count int, element *plan, flush func([]byte) ([]byte, error)) (_ []byte, err error) {
	dst = append(dst, '[')
	for i := range count {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, err = c.appendJSON(dst, c.next(), element, flush); err == nil && flush != nil {
			dst, err = flush(dst)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, ']'), nil
}

func (c *cursor) appendJSONMap(dst []byte, count int, p *plan, flush func([]byte) ([]byte, error)) (_ []byte, err error) {
	var fields []fieldPlan
	if p = p.stored(); p != nil {
		fields = p.fields
	}
	dst = append(dst, '{')
	for i := 0; i+1 < count; i += 2 {
		var part *plan
		if position := i / 2; position < len(fields) && c.cutName(&fields[position]) {
			// Most names are those of a struct, in its order. They need no decoding and no escaping.
			dst, part = append(dst, fields[position].jsonPrefix...), fields[position].plan
		} else {
			name := c.nextName()
			if c.hides(name, count-i-1) {
				c.skip(c.next())
				break
			}
			dst, part = appendMemberPrefix(dst, position, name.text()), p.part(position, name.text())
		}
		if dst, err = c.appendJSON(dst, c.next(), part, flush); err == nil && flush != nil {
			dst, err = flush(dst)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

// appendMemberPrefix appends what precedes the value of the member at a position of an object.
func appendMemberPrefix(dst []byte, position int, name string) []byte {
	if position > 0 {
		dst = append(dst, ',')
	}
	return append(jsonwire.AppendName(dst, name), ':')
}

// appendText appends bytes as a string if they are UTF-8, or if wantsText is true, and otherwise in base64.
func appendText(dst []byte, text string, wantsText bool, flush func([]byte) ([]byte, error)) ([]byte, error) {
	if flush != nil && len(text) > pieceBytes {
		if wantsText && !utf8.ValidString(text) {
			text = asUTF8(text)
		}
		return appendLongText(dst, text, flush)
	}
	dst, isText := jsonwire.AppendIfText(dst, text)
	switch {
	case isText:
		return dst, nil
	case wantsText:
		return jsonwire.AppendQuoted(dst, asUTF8(text)), nil
	}
	dst = append(dst, `{"base64":"`...)
	dst = base64.StdEncoding.AppendEncode(dst, []byte(text))
	return append(dst, `"}`...), nil
}

// asUTF8 replaces each invalid byte by U+FFFD, as encoding/json does.
func asUTF8(text string) string { return string([]rune(text)) }

// appendLongText is appendText in pieces.
func appendLongText(dst []byte, text string, flush func([]byte) ([]byte, error)) (_ []byte, err error) {
	valid := utf8.ValidString(text)
	if !valid {
		dst = append(dst, `{"base64":`...)
	}
	dst = append(dst, '"')
	for len(text) > 0 {
		n := min(pieceBytes, len(text))
		for valid && n < len(text) && !utf8.RuneStart(text[n]) {
			n--
		}
		if begin := len(dst); !valid {
			dst = base64.StdEncoding.AppendEncode(dst, []byte(text[:n]))
		} else {
			dst, _ = jsonwire.AppendIfText(dst, text[:n])
			dst = append(dst[:begin], dst[begin+1:len(dst)-1]...) // without its quotes
		}
		if dst, err = flush(dst); err != nil {
			return nil, err
		}
		text = text[n:]
	}
	if dst = append(dst, '"'); !valid {
		dst = append(dst, '}')
	}
	return dst, nil
}

// UnmarshalJSON parses an argument: an integer from -2^63 to 2^63-1, which can be written as 1.0 or
// 1e3, a string, or {"base64":"…"} for bytes that are not UTF-8.
func (v *Value) UnmarshalJSON(raw []byte) error {
	const wanted = "an integer or a string"
	if jsonwire.IsNumber(raw) {
		n, err := parseInteger(raw)
		if errors.Is(err, strconv.ErrRange) {
			return fmt.Errorf("is %s, which does not fit an integer of 64 bits: send it as a string", jsonwire.Describe(raw))
		}
		if err != nil {
			return fmt.Errorf("is %s, not %s", jsonwire.Describe(raw), wanted)
		}
		*v = Int(n)
		return nil
	}
	text, err := jsonwire.Bytes(raw, wanted)
	if err != nil {
		return err
	}
	*v = Bytes(text)
	return nil
}

func parseInteger(raw []byte) (int64, error) {
	digits, err := jsonwire.Integer(raw)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(digits), 10, 64)
}
