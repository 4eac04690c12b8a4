package statemachine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/storage"
)

// Commands run one at a time, so each would wait for the disk reads of all before it. Only running a command tells which
// keys it reads, and service code must not run twice or concurrently. But a key is nearly always a constant joined with
// arguments. So after a cold read, the runner finds the arguments of the call in its key, guesses the keys of the next calls of
// that operation, and reads them concurrently. A wrong guess costs a lookup, and changes no result.

const (
	// aheadCalls is for how many calls keys are guessed at a time.
	aheadCalls = 256
	// keyArgsMax is how many of the first arguments may be part of a key.
	keyArgsMax = 8
)

// guesser reads ahead for the calls of one entry.
type guesser struct {
	*storage.ReadAhead
	// guessed has the position of the last call with a guess, for each operation that had one.
	guessed map[string]int
}

// after is called when the i-th call has ended.
func (g *guesser) after(calls []quorate.Call, i int) {
	cold, call := g.Cold(), &calls[i]
	if cold == nil || i < g.guessed[call.Name] {
		return
	}
	next := calls[i+1 : min(i+1+aheadCalls, len(calls))]
	var keys [][]byte
	for _, key := range cold {
		// The first byte is the space.
		pattern := append(keyPattern{{constant: key[:1]}}, patternOf(key[1:], keyArgs(call), 1)...)
		if !slices.ContainsFunc(pattern, func(p keyPart) bool { return p.encode != nil }) {
			continue
		}
		for k := range next {
			if next[k].Name == call.Name {
				keys = pattern.appendKey(keys, keyArgs(&next[k]))
			}
		}
		if g.guessed == nil {
			g.guessed = make(map[string]int)
		}
		g.guessed[call.Name] = i + len(next)
	}
	g.Fetch(keys)
}

// keyArgs returns the first arguments of a call. If its only argument is a list of strings, as for a Redis command, it
// returns the first of those.
func keyArgs(call *quorate.Call) [][]byte {
	args := bridge.Raw(call).Args
	if len(args) != 1 {
		return args[:min(len(args), keyArgsMax)]
	}
	var elements [][]byte
	count, at := binary.Uvarint(args[0])
	for range min(count, keyArgsMax) {
		length, size := binary.Uvarint(args[0][at:])
		at += size
		if size <= 0 || length > uint64(len(args[0])-at) {
			return args
		}
		elements = append(elements, args[0][at:at+int(length)])
		at += int(length)
	}
	if count <= keyArgsMax && at != len(args[0]) {
		return args
	}
	return elements
}

// keyPattern says how the arguments of a call make a key.
type keyPattern []keyPart

// keyPart is a constant, or an argument if encode is not nil.
type keyPart struct {
	constant []byte
	arg      int
	encode   func(arg []byte) []byte
}

// keyForms has the ways in which an argument appears in a key: see packages args and codec.
var keyForms = [...]func([]byte) []byte{
	func(text []byte) []byte { return text },
	func(digits []byte) []byte {
		if len(digits) > len("18446744073709551615") {
			return nil
		}
		n, err := strconv.ParseUint(string(digits), 10, 64)
		if err != nil {
			return nil
		}
		return binary.BigEndian.AppendUint64(nil, n)[1:] // the first byte differs between int64 and uint64
	},
}

// patternOf explains a key by its longest part that is an argument of at least so many bytes, and the rest likewise.
func patternOf(key []byte, args [][]byte, bytesMin int) keyPattern {
	var best keyPart
	var start, end int
	for i, arg := range args {
		for _, encode := range keyForms {
			part := encode(arg)
			if at := bytes.LastIndex(key, part); at >= 0 && len(part) >= bytesMin && len(part) > end-start {
				best, start, end = keyPart{arg: i, encode: encode}, at, at+len(part)
			}
		}
	}
	if best.encode == nil {
		return keyPattern{{constant: key}}
	}
	others := slices.Clone(args)
	others[best.arg] = nil
	const furtherBytesMin = 2 // a single byte is in the name of the table by chance
	return slices.Concat(patternOf(key[:start], others, furtherBytesMin), keyPattern{best}, patternOf(key[end:], others, furtherBytesMin))
}

// appendKey appends the key for some arguments, if they make one.
func (p keyPattern) appendKey(keys, args [][]byte) [][]byte {
	var key []byte
	for _, part := range p {
		switch {
		case part.encode == nil:
			key = append(key, part.constant...)
		case part.arg < len(args) && len(key)+len(args[part.arg]) <= quorate.KeyBytesMax:
			key = append(key, part.encode(args[part.arg])...)
		default:
			return keys
		}
	}
	return append(keys, key)
}
