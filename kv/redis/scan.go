package redis

import (
	"hash/maphash"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// scans implements SCAN for all clients.
type scans struct{ positions *positions }

// scan holds the arguments of SCAN.
type scan struct {
	after   kv.Key
	count   int64
	pattern []byte // nil for all keys
	typ     string // "" for all types
	// none is true if no key can match.
	none bool
}

// scanCountDefault is the default of COUNT in Redis.
const scanCountDefault = 10

// call is SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
func (s *scans) call(args [][]byte) (quorate.Call, error) {
	scan, err := s.read(args)
	if err != nil {
		return quorate.Call{}, err
	}
	count := strconv.AppendInt(nil, scan.count, 10)
	return call("SCAN", nil, []byte(scan.after), count, nil, scan.pattern, []byte(scan.typ))
}

func (s *scans) read(args [][]byte) (scan, error) {
	cursor, err := readCursor(args[0])
	if err != nil {
		return scan{}, err
	}
	made, err := readScan(args[1:])
	if err != nil {
		return scan{}, err
	}
	var known bool
	if made.after, known = s.positions.at(cursor); !known {
		return scan{}, errCursor
	}
	return made, nil
}

// readScan parses the options of SCAN. If one occurs twice, the last one counts.
func readScan(args [][]byte) (scan, error) {
	made := scan{count: scanCountDefault}
	for i := 0; i < len(args); i += 2 {
		if i+1 == len(args) {
			return scan{}, errSyntax
		}
		switch word(args[i]) {
		case "COUNT":
			count, err := parseInt(args[i+1])
			if err != nil {
				return scan{}, err
			}
			if count < 1 {
				return scan{}, errSyntax
			}
			made.count = min(count, kv.ScanMax)
		case "MATCH":
			made.pattern = append([]byte{}, args[i+1]...) // not nil, even if it is empty
		case "TYPE":
			made.typ = strings.ToLower(word(args[i+1]))
			made.none = made.typ == ""
		default:
			return scan{}, errSyntax
		}
	}
	// The empty pattern matches only the empty key.
	made.none = made.none || made.pattern != nil && len(made.pattern) == 0
	if string(made.pattern) == "*" {
		made.pattern = nil
	}
	return made, nil
}

// reply returns the next cursor and the keys of the page.
func (s *scans) reply(args [][]byte, reply quorate.Reply) respapi.Value {
	return replyWith(func(v quorate.Value) respapi.Value {
		var page kv.Page
		if err := v.Into(&page); err != nil {
			return respapi.ErrorReply(err)
		}
		if made, err := readScan(args[1:]); err == nil && made.none {
			page = kv.Page{}
		}
		var cursor uint64
		if page.More {
			cursor = s.positions.cursor(page.Next)
		}
		keys := make([]respapi.Value, len(page.Keys))
		for i, key := range page.Keys {
			keys[i] = respapi.Bulk(string(key))
		}
		return respapi.Array(respapi.Bulk(strconv.FormatUint(cursor, 10)), respapi.Array(keys...))
	})(args, reply)
}

var errCursor = newError("invalid cursor")

// readCursor parses a cursor like strtoul, which Redis uses: it accepts a sign, and "" for 0.
func readCursor(arg []byte) (uint64, error) {
	text, _, _ := strings.Cut(string(arg), "\x00")
	if text == "" {
		return 0, nil
	}
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(text, "+")
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return 0, errCursor
	}
	if negative {
		n = -n
	}
	return n, nil
}

// positionsMax bounds the positions that are kept. With the longest keys they take 64 MiB, with
// keys of 20 bytes 2 MiB.
const positionsMax = 16 << 10

// cursorBits is the size of a cursor. Clients that store it in a double lose nothing.
const cursorBits = 53

// positions maps cursors to the keys after which scans continue. A cursor is a hash of the key, so
// a position that was dropped cannot be restored. The oldest is dropped first.
type positions struct {
	// seed keeps a user from guessing the cursors, and so the keys, of others.
	seed  maphash.Seed
	mu    sync.Mutex // guards the fields below
	after map[uint64]kv.Key
	// ring holds the cursors in the order in which they were made, starting at oldest.
	ring   []uint64
	oldest int
}

func newPositions() *positions {
	return &positions{seed: maphash.MakeSeed(), after: make(map[uint64]kv.Key)}
}

// at returns the position of a cursor, and whether it is known. Cursor 0 is the start.
func (p *positions) at(cursor uint64) (kv.Key, bool) {
	if cursor == 0 {
		return "", true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key, known := p.after[cursor]
	return key, known
}

// cursor stores a position and returns its cursor.
func (p *positions) cursor(key kv.Key) uint64 {
	cursor := max(maphash.String(p.seed, string(key))>>(64-cursorBits), 1)
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		there, taken := p.after[cursor]
		if taken && there == key {
			return cursor
		}
		if !taken {
			break
		}
		cursor = max((cursor+1)%(1<<cursorBits), 1)
	}
	if len(p.ring) < positionsMax {
		p.ring = append(p.ring, cursor)
	} else {
		delete(p.after, p.ring[p.oldest])
		p.ring[p.oldest] = cursor
		p.oldest = (p.oldest + 1) % positionsMax
	}
	p.after[cursor] = key
	return cursor
}
