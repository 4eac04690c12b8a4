package loadgen

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
)

// task is a call that is made many times, with another number each time.
type task struct {
	label     string // as the user wrote it
	weight    uint64
	operation *quorate.Operation
	command   string    // in the Redis protocol
	arguments []pattern // as text
	body      pattern   // the arguments as JSON
}

// newTask returns the task of calling an operation, or why it refuses the arguments.
func (l *Load) newTask(name string, arguments ...string) (*task, error) {
	op, ok := bridge.Lookup(l.Service, &quorate.Call{Name: name})
	if !ok {
		var names []string
		for _, op := range l.Service.Operations() {
			names = append(names, op.Name())
		}
		slices.Sort(names)
		return nil, fmt.Errorf("service %s has no operation %.64q; it has %s", l.Service.Name(), name, strings.Join(names, ", "))
	}
	t := &task{weight: 1, operation: op, command: name, body: newBody(op, arguments)}
	for _, a := range arguments {
		t.arguments = append(t.arguments, newPattern(a))
	}
	for _, n := range []uint64{0, 1, 10} {
		call, err := t.call(n)
		if err == nil {
			_, err = bridge.Check(l.Service, call)
		}
		if err != nil {
			return nil, err
		}
		same, err := callargs.FromJSON(op, t.body.append(nil, n))
		if err != nil {
			return nil, err
		}
		if !slices.EqualFunc(bridge.Raw(&call).Args, same, bytes.Equal) {
			return nil, fmt.Errorf("JSON cannot express these arguments with a number for %s", Placeholder)
		}
	}
	return t, nil
}

// call returns the call with a number.
func (t *task) call(n uint64) (quorate.Call, error) {
	text := make([][]byte, len(t.arguments))
	for i, p := range t.arguments {
		text[i] = p.append([]byte{}, n) // nil would be a missing argument
	}
	args, err := callargs.FromText(t.operation, text)
	return bridge.Wire{Name: t.operation.Name(), Args: args}.Call(), err
}

// pattern is a text with a number in some places: the parts around them.
type pattern [][]byte

func newPattern(text string) pattern { return bytes.Split([]byte(text), []byte(Placeholder)) }

// append appends the text with n.
func (p pattern) append(dst []byte, n uint64) []byte {
	for i, part := range p {
		if i > 0 {
			dst = strconv.AppendUint(dst, n, 10)
		}
		dst = append(dst, part...)
	}
	return dst
}

// size returns how many bytes append appends.
func (p pattern) size(n uint64) int {
	var digits [20]byte
	size := (len(p) - 1) * len(strconv.AppendUint(digits[:0], n, 10))
	for _, part := range p {
		size += len(part)
	}
	return size
}

// newBody returns arguments as JSON. It converts them with digits for each Placeholder, because
// text that reads as an integer may become one.
func newBody(op *quorate.Operation, arguments []string) pattern {
	const digits = "8675309867"
	text := make([]string, len(arguments))
	for i, a := range arguments {
		text[i] = strings.ReplaceAll(a, Placeholder, digits)
	}
	return bytes.Split(callargs.JSONFromText(op, text), []byte(digits))
}

// splitWords splits a line at white space outside of quotes.
func splitWords(line string) (words []string, err error) {
	var word []byte // nil between words
	var quote byte
	for _, c := range []byte(line + " ") {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
			word = append([]byte{}, word...)
		case quote == 0 && (c == ' ' || c == '\t' || c == '\n'):
			if word != nil {
				words = append(words, string(word))
			}
			word = nil
		default:
			word = append(word, c)
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the quote %c is not closed", quote)
	}
	return words, nil
}
