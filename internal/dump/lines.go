package dump

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/invariant"
	"github.com/quorate/quorate/values"
)

const (
	// lineBytesMax bounds a line: a value of 1 MiB takes up to six times as much with escapes.
	lineBytesMax = 8 << 20
	// lineBytesMost is how much a line adds at most, unless its first element is larger.
	lineBytesMost = 512 << 10
	// elementsMax is how many arguments of a command are written at once: a call takes twice as many. It is
	// even, so that pairs stay together.
	elementsMax = 32 << 10
)

// storeCommands are the Redis commands that add elements to a value of each type.
var storeCommands = map[string]string{"hash": "HSET", "list": "RPUSH", "set": "SADD", "zset": "ZADD"}

// operationOf returns the name of the operation whose arguments a line holds.
func operationOf(line []byte) string {
	if bytes.HasPrefix(line, []byte(`{"then":`)) {
		return "TXN"
	}
	return "PUT"
}

// putLine returns the line of a key with an integer or a string. ttl is 0 if it does not expire.
func putLine(key, value quorate.Value, ttl int64) string {
	expiry := ""
	if ttl > 0 {
		expiry = fmt.Sprintf(`,"ttl":%d`, ttl)
	}
	return fmt.Sprintf("{\"key\":%s,\"value\":%s%s}\n", jsonOf(key), jsonOf(value), expiry)
}

// elementWriter writes the lines of a hash, a list, a set or a sorted set. Each is the body of POST /txn. The
// first one replaces the key, and others add to it:
//
//	{"then":[{"delete":{"key":"user:7"}},{"redis":{"args":["HSET","user:7","name","ann"]}},{"expire":{"key":"user:7","ttl":60000}}]}
type elementWriter struct {
	to    io.Writer
	typ   string
	width int    // values of an element
	name  string // of the key
	// before and after are the operations around the command. All lines set the expiry, so that a part
	// does not outlive an import that is interrupted.
	before, after string
}

// newElementWriter returns the writer for a key. ttl is 0 if it does not expire.
func newElementWriter(to io.Writer, key quorate.Value, typ string, ttl int64) *elementWriter {
	w := &elementWriter{to: to, typ: typ, name: key.String(), before: fmt.Sprintf(`{"delete":{"key":%s}},`, jsonOf(key))}
	if w.width = 1; typ == "hash" || typ == "zset" {
		w.width = 2
	}
	if ttl > 0 {
		w.after = fmt.Sprintf(`,{"expire":{"key":%s,"ttl":%d}}`, jsonOf(key), ttl)
	}
	return w
}

// write writes lines that add elements, as elementsOf returns them.
func (w *elementWriter) write(elements []quorate.Value) error {
	for len(elements) > 0 {
		n, size := 0, 0
		for element := range slices.Chunk(elements, w.width) {
			for _, v := range element {
				size += len(v.String()) + 4 // as in a call, with its length
			}
			if n > 0 && size > lineBytesMost {
				break
			}
			n += w.width
		}
		var commands []string
		for some := range slices.Chunk(elements[:n], elementsMax) {
			commands = append(commands, fmt.Sprintf(`{"redis":{"args":%s}}`, jsonOf(values.List(w.command(some)...))))
		}
		elements = elements[n:]
		if _, err := fmt.Fprintf(w.to, "{\"then\":[%s%s%s]}\n", w.before, strings.Join(commands, ","), w.after); err != nil {
			return err
		}
		w.before = ""
	}
	return nil
}

// command returns the command that adds elements.
func (w *elementWriter) command(elements []quorate.Value) []quorate.Value {
	args := []quorate.Value{values.Bytes(storeCommands[w.typ]), values.Bytes(w.name)}
	for i := range elements {
		if w.typ == "zset" {
			i ^= 1 // ZADD takes the score first
		}
		args = append(args, values.Bytes(elements[i].String()))
	}
	return args
}

func jsonOf(v quorate.Value) []byte {
	text, err := v.MarshalJSON()
	invariant.Must(err == nil, "every value has a JSON form")
	return text
}
