package screen

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/values"
)

// The output formats.
const (
	Table = "table"
	JSON  = "json"
	Raw   = "raw"
)

// PrintReply writes the value of a reply. JSON is the whole reply, as over HTTP, and raw is only
// the bytes of the value. A list or a page is printed as rows.
func PrintReply(w io.Writer, output string, reply quorate.Reply, aged bool) (err error) {
	format := shown
	if _, ok := w.(*Terminal); ok {
		format = shownOnTerminal
	}
	switch output {
	case JSON:
		_, err = w.Write(append(replyJSON(reply, aged), '\n'))
		return err
	case Raw:
		format = Content
		w = Unescaped(w)
	}
	var text strings.Builder
	if table, ok := Rows(reply.Value); ok {
		for _, row := range table {
			for i, cell := range row {
				if i > 0 {
					text.WriteByte('\t')
				}
				text.WriteString(format(cell))
			}
			text.WriteByte('\n')
		}
	} else if text.WriteString(format(reply.Value)); output != Raw {
		text.WriteByte('\n')
	}
	_, err = io.WriteString(w, text.String())
	return err
}

// Rows returns the elements of a list, or the rows of a page, which is a map with next, more and
// lists as columns. Other values have no rows.
func Rows(v quorate.Value) (table [][]quorate.Value, ok bool) {
	if v.Kind() == values.KindList {
		v = values.Map(values.Bytes(""), v)
	} else if v.Field("next").Kind() == values.KindNone || v.Field("more").Kind() != values.KindBool {
		return nil, false
	}
	for pair := range slices.Chunk(v.List(), 2) {
		name, column := pair[0].Text(), pair[1]
		if name == "next" || name == "more" {
			continue
		}
		if column.Kind() != values.KindList {
			return nil, false
		}
		for i, cell := range column.List() {
			if i == len(table) {
				table = append(table, nil)
			}
			table[i] = append(table[i], cell)
		}
	}
	return table, true
}

// replyJSON returns a reply as JSON, with its age if a stale read was allowed.
func replyJSON(reply quorate.Reply, aged bool) []byte {
	text := append([]byte(`{"value":`), JSONOf(reply.Value)...)
	text = strconv.AppendUint(append(text, `,"revision":`...), reply.Revision, 10)
	if aged {
		text = fmt.Appendf(text, `,"age":%q`, reply.Age.Round(ageUnit).String())
	}
	return append(text, '}')
}

// ageUnit is the resolution of the age of an answer.
const ageUnit = time.Microsecond

// JSONOf returns a value as JSON.
func JSONOf(v quorate.Value) json.RawMessage {
	text, err := v.MarshalJSON()
	invariant.Must(err == nil, "every value has a JSON form")
	return text
}

// Content returns the bytes of a value, which are JSON for a list or map.
func Content(v quorate.Value) string {
	switch v.Kind() {
	case values.KindNone:
		return ""
	case values.KindBytes:
		return v.Text()
	}
	return string(JSONOf(v))
}

// shown returns a value in a table: bytes that are not UTF-8 are JSON.
func shown(v quorate.Value) string {
	if v.Kind() == values.KindBytes && !utf8.ValidString(v.Text()) {
		return string(JSONOf(v))
	}
	return Content(v)
}

// shownOnTerminal is shown, but text with control characters is JSON too. Scripts get such text exactly.
func shownOnTerminal(v quorate.Value) string {
	if v.Kind() == values.KindBytes && strings.ContainsFunc(v.Text(), IsControl) {
		return string(JSONOf(v))
	}
	return shown(v)
}
