package redis

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/redis/collection"
)

var errStreamID = newError("Invalid stream ID specified as stream command argument")

// parseID parses the id of an entry, whose sequence may be missing.
func parseID(arg []byte, missingSequence uint64) (collection.ID, error) {
	const idBytesMax = 127
	millis, sequence, hasSequence := strings.Cut(cstring(arg), "-")
	id, valid := collection.ID{Sequence: missingSequence}, false
	id.Millis, valid = parseIDPart(millis)
	if valid && hasSequence {
		id.Sequence, valid = parseIDPart(sequence)
	}
	if !valid || len(arg) > idBytesMax {
		return collection.ID{}, errStreamID
	}
	return id, nil
}

// parseIDPart accepts what Redis does with strtoull: also leading spaces, a plus sign and zeros.
func parseIDPart(text string) (n uint64, valid bool) {
	n, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimLeft(text, " \t\n\v\f\r"), "+"), 10, 64)
	return n, err == nil
}

// newID is the id argument of XADD: *, a time followed by -*, or an id.
type newID struct {
	id                     collection.ID
	anyMillis, anySequence bool
}

func parseNewID(arg []byte) (n newID, err error) {
	if cstring(arg) == "*" {
		return newID{anyMillis: true, anySequence: true}, nil
	}
	if millis, found := bytes.CutSuffix(arg, []byte("-*")); found && !bytes.Contains(millis, []byte("-")) {
		arg, n.anySequence = millis, true
	}
	n.id, err = parseID(arg, 0)
	return n, err
}

// after returns the id for a stream with a last id. It is higher than that, even if the clock has gone back.
func (n newID) after(last collection.ID, nowMillis uint64) (collection.ID, error) {
	id := n.id
	if n.anyMillis {
		id.Millis = max(nowMillis, last.Millis)
	}
	switch {
	case last == collection.MaxID():
		return id, newError("The stream has exhausted the last possible ID, unable to add more items")
	case n.anySequence && id.Millis == last.Millis && (n.anyMillis || last.Sequence < math.MaxUint64):
		return last.Next(), nil
	case id.Compare(last) <= 0:
		return id, newError("The ID specified in XADD is equal or smaller than the target stream top item")
	}
	return id, nil
}

// bound is an end of a range of ids.
type bound struct {
	id        collection.ID
	exclusive bool
}

// parseBound parses -, +, or an id that may follow an opening parenthesis.
func parseBound(arg []byte, missingSequence uint64) (b bound, err error) {
	switch {
	case cstring(arg) == "-":
	case cstring(arg) == "+":
		b.id = collection.MaxID()
	default:
		arg, b.exclusive = bytes.CutPrefix(arg, []byte("("))
		b.id, err = parseID(arg, missingSequence)
	}
	return b, err
}

// parseBounds parses both ends of a range.
func parseBounds(first, last []byte) (start, end bound, err error) {
	if start, err = parseBound(first, 0); err != nil {
		return start, end, err
	}
	if start.exclusive && start.id == collection.MaxID() {
		return start, end, newError("invalid start ID for the interval")
	}
	end, err = parseBound(last, math.MaxUint64)
	if err == nil && end.exclusive && end.id == (collection.ID{}) {
		err = newError("invalid end ID for the interval")
	}
	return start, end, err
}
