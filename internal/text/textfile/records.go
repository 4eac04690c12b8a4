package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode"
)

// LineError says why a text cannot be read from a line on.
type LineError struct {
	// Line counts from 1.
	Line int
	// Err is the cause.
	Err error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// Records reads a sequence of JSON objects: one on each line, indented over several lines, or as the elements
// of an array. It finds where an object ends, and leaves the rest of its syntax to the decoder of the caller.
// Its memory is that of one object.
type Records struct {
	text     *bufio.Reader
	bytesMax int
	record   []byte
	err      error // ends the sequence

	line    int  // of the next byte of text
	afterCR bool // the last byte was a carriage return, so a line feed begins no line
	start   int  // the line on which record begins
	array   int  // the line on which the open array begins, 0 outside an array
}

// NewRecords returns the objects in r, which has any encoding that NewReader reads. An object of more than
// bytesMax bytes of UTF-8 is an error.
func NewRecords(r io.Reader, bytesMax int) *Records {
	return &Records{text: bufio.NewReaderSize(NewReader(r), 64<<10), bytesMax: bytesMax, line: 1}
}

// Next returns the next object, which is valid UTF-8 and is overwritten by the next call. After the last
// object it returns io.EOF. Any other error is a *LineError, also an error of the source. An error is permanent.
func (r *Records) Next() ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	err := r.findObject()
	r.start = r.line
	if err == nil {
		err = r.readObject()
	}
	if err == nil {
		return r.record, nil
	}
	r.err = err
	if err != io.EOF {
		r.err = &LineError{Line: r.start, Err: err}
	}
	return nil, r.err
}

// Line returns the line on which the last object of Next begins, from 1.
func (r *Records) Line() int { return r.start }

// endOfFile is Ctrl-Z, which the copy command of Windows appends when it joins files.
const endOfFile = 0x1a

// findObject consumes the text before the next opening brace.
func (r *Records) findObject() error {
	for {
		char, _, err := r.text.ReadRune()
		switch {
		case err == io.EOF && r.array > 0:
			return fmt.Errorf("the array that begins on line %d has no closing bracket: the text is truncated", r.array)
		case err != nil:
			return err
		case char == '{':
			return r.text.UnreadRune()
		case char == '[' && r.array == 0:
			r.array = r.line
		case char == ']' && r.array > 0:
			r.array = 0
		case char == ',' && r.array > 0:
		case isBetweenObjects(char):
		default:
			return fmt.Errorf("expected a JSON object, found %q; write one object per line", char)
		}
		r.count(char)
	}
}

var errIncomplete = errors.New("the JSON object is incomplete: a closing quote or brace is missing; write one object per line")

// readObject reads the object at the start of the text into record.
func (r *Records) readObject() error {
	r.record = r.record[:0]
	object := objectScanner{last: ':'}
	for !object.closed {
		_, err := r.text.Peek(1)
		if err == io.EOF {
			return errIncomplete
		}
		if err != nil {
			return err
		}
		arrived, _ := r.text.Peek(r.text.Buffered())
		n := 0
		for ; n < len(arrived) && !object.closed; n++ {
			if !object.step(arrived[n]) {
				return errIncomplete
			}
			r.count(rune(arrived[n]))
		}
		if len(r.record)+n > r.bytesMax {
			return fmt.Errorf("the JSON object is over the limit of %d bytes, which grows with the size limit (--size-limit)", r.bytesMax)
		}
		r.record = append(r.record, arrived[:n]...)
		_, _ = r.text.Discard(n)
	}
	return nil
}

// count counts lines, which end with LF, CRLF or CR.
func (r *Records) count(char rune) {
	if char == '\r' || char == '\n' && !r.afterCR {
		r.line++
	}
	r.afterCR = char == '\r'
}

// objectScanner finds the closing brace of a JSON object.
type objectScanner struct {
	depth    int  // of braces
	last     byte // outside strings, and not white space
	inString bool
	escaped  bool // the last byte was a backslash that begins an escape
	closed   bool
}

// step takes the next byte. It returns false if the object has lost its end, so that a truncated line is
// reported without reading all lines after it.
func (s *objectScanner) step(b byte) bool {
	if s.inString {
		s.inString = s.escaped || b != '"'
		s.escaped = !s.escaped && b == '\\'
		return b != '\n' && b != '\r'
	}
	switch b {
	case ' ', '\t', '\n', '\r':
		return true
	case '"':
		s.inString = true
	case '{':
		if s.last != ':' && s.last != ',' && s.last != '[' {
			return false
		}
		s.depth++
	case '}':
		s.depth--
		s.closed = s.depth == 0
	}
	s.last = b
	return true
}

// IsJSON reports whether a text that begins with head has objects, as Records reads them.
func IsJSON(head []byte) bool {
	text, _ := Decode(head) // head may end inside a character
	text = bytes.TrimLeftFunc(text, isBetweenObjects)
	return bytes.HasPrefix(text, []byte("{")) || bytes.HasPrefix(text, []byte("["))
}

// isBetweenObjects reports whether a character has no meaning outside objects. Joined files have several marks.
func isBetweenObjects(char rune) bool {
	return unicode.IsSpace(char) || char == byteOrderMark || char == endOfFile
}
