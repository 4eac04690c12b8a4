package kv

import (
	"bytes"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/text/glob"
	"github.com/quorate/quorate/internal/types/packed"
)

// Scan returns a page of keys in the order of their bytes. While More is true, the caller requests
// the next page with After set to Next. Each page shows the state at one revision. A key that
// exists from the first page to the last appears on exactly one page.
//
// To read one key with its version, pass the key as Prefix with a Limit of 1, and compare it with the key on the page.
//
// Scan and Size include the empty key, which a release up to v0.4.0 may have stored. An empty After means the first page,
// so no page ends with that key while More is true, even if Limit is 1.
type Scan struct {
	Prefix Key `default:"" doc:"only keys with this prefix"`
	After  Key `default:"" doc:"only keys after this one"`
	// Limit is at most ScanMax. 0 means 100. A page can have fewer keys, or none, even if More is true.
	Limit  int64 `default:"0" doc:"maximum number of keys"`
	Values bool  `default:"false" doc:"include the values"`
	// In a pattern, ? matches one byte, * any number of bytes, [ab0-9] one of a set, [^a] one that
	// is not in the set, and \ escapes the next byte.
	Pattern []byte `default:"" doc:"only keys that match this pattern, such as user/*"`
	Type    string `default:"" doc:"only keys with a value of this type, such as hash"`
	// Versions adds the result of Version for each key.
	Versions bool `default:"false" doc:"include the versions"`
}

// Page is the result of one Scan.
type Page struct {
	Keys []Key
	// Values is empty, or has one value for each key.
	Values []quorate.Value
	// Next is the value to pass as After for the next page.
	Next Key
	More bool
	// Versions is empty, or has one version for each key.
	Versions []uint64
}

// ScanMax is the maximum number of keys on one page.
const ScanMax = 10_000

const (
	scanLimitDefault = 100
	// scanVisitsMax bounds the keys that one page reads if few match the pattern: some 10 ms.
	scanVisitsMax = 10_000
	// pageBytesMax ends a page early. It bounds both the rows that the page reads and the memory of its reply. Only the
	// last key and its row can exceed it.
	pageBytesMax = core.PageBytesMax
	// entryBytes is the memory of a key, its value and its version in a reply, without their texts.
	entryBytes = 2*(1+packed.ValueBytes) + 9
	// patternBytesMax bounds a pattern. Longer ones could match, but have no practical use.
	patternBytesMax = quorate.KeyBytesMax
	// compareMax ends a page early if its pattern is slow. It bounds the sum of pattern length
	// times key length, the number of comparisons in the worst case, to a tenth of a second. A
	// pattern of 20 bytes and keys of 100 bytes stay far below.
	compareMax = 1 << 26
)

const _ = uint(resultBytesMax - pageBytesMax - quorate.KeyBytesMax - quorate.RowBytesMax)

// Validate returns an error if an argument exceeds its limit.
func (s Scan) Validate() error {
	switch {
	case s.Limit < 0 || s.Limit > ScanMax:
		return quorate.Errorf(quorate.CodeInvalid, "a limit of %d is not between 1 and %d", s.Limit, ScanMax)
	case len(s.Pattern) > patternBytesMax:
		return quorate.Errorf(quorate.CodeTooLarge, "a pattern of %d bytes is over the limit of %d", len(s.Pattern), patternBytesMax)
	}
	return checkLength(s.Prefix, s.After)
}

// Read implements quorate.Query.
func (s Scan) Read(view *quorate.View) (Page, error) {
	bridge.Handle(view).BeginSpan()
	defer bridge.Handle(view).EndSpan()
	if s.Values {
		bridge.Handle(view).CheckOperation("GET", false)
	}
	if s.Versions {
		bridge.Handle(view).CheckOperation("VERSION", false)
	}
	if s.Limit == 0 {
		s.Limit = scanLimitDefault
	}
	var (
		page                    Page
		visits, bytes, compared int
	)
	for key := range records(view).Keys(view, s.keyRange().bounds()...) {
		full := int64(len(page.Keys)) >= s.Limit || visits == scanVisitsMax || bytes >= pageBytesMax || compared >= compareMax
		// Stored(v0.4.0): that release may have stored the empty key. A page must not end with it, because an empty After
		// means the first page.
		if full && page.Next != "" {
			page.More = true
			break
		}
		visits++
		compared += len(s.Pattern) * len(key)
		previous := page.Next
		page.Next = key
		if len(s.Pattern) > 0 && !glob.Match(s.Pattern, []byte(key)) {
			continue
		}
		var row record
		if s.Values || s.Versions || s.Type != "" {
			row, _ = records(view).Get(view, key)
			bytes += sizeOf(row.value())
		}
		value := row.value()
		if s.Type != "" && s.Type != TypeOf(value) {
			continue
		}
		if s.Values {
			room := shownBytesMax
			if previous != "" {
				room = min(room, max(pageBytesMax-bytes, 0))
			}
			result := shownWithin(view, value, room)
			if isTooLarge(result) && room < shownBytesMax { // it may fit the next page
				page.Next, page.More = previous, true
				break
			}
			if isTooLarge(result) {
				bytes += room // which it has read in vain
			}
			bytes += max(sizeOf(result)-sizeOf(value), 0)
			page.Values = append(page.Values, result)
		}
		page.Keys = append(page.Keys, page.Next)
		bytes += entryBytes + len(page.Next)
		if s.Versions {
			page.Versions = append(page.Versions, row.revision())
		}
	}
	return page, nil
}

// keyRange returns the range to read. The literal beginning of the pattern narrows it.
func (s Scan) keyRange() keyRange {
	from := keyRange{prefix: s.Prefix, after: s.After}
	if literal := literalPrefix(s.Pattern); strings.HasPrefix(string(literal), string(s.Prefix)) {
		from.prefix = literal
	}
	return from
}

// Size counts keys in batches. While More is true, the caller repeats it with After set to Next and
// adds up the results.
type Size struct {
	Prefix Key `default:"" doc:"only keys with this prefix"`
	After  Key `default:"" doc:"only keys after this one"`
	// Limit is at most SizeMax. 0 means SizeMax.
	Limit    int64 `default:"0" doc:"maximum number of keys to count"`
	Expiring bool  `default:"false" doc:"also count the keys that have an expiry"`
}

// Count is the result of one Size.
type Count struct {
	Keys int64
	// Expiring is the number of keys with an expiry, if requested.
	Expiring int64
	Next     Key
	More     bool
}

// SizeMax is the maximum number of keys that one Size counts, which takes about 50 ms.
const SizeMax = 100_000

// Validate returns an error if an argument exceeds its limit.
func (s Size) Validate() error {
	if s.Limit < 0 || s.Limit > SizeMax {
		return quorate.Errorf(quorate.CodeInvalid, "a limit of %d is not between 1 and %d", s.Limit, SizeMax)
	}
	return checkLength(s.Prefix, s.After)
}

// Read implements quorate.Query.
func (s Size) Read(view *quorate.View) (Count, error) {
	if s.Limit == 0 {
		s.Limit = SizeMax
	}
	var count Count
	from := keyRange{prefix: s.Prefix, after: s.After}
	for key := range records(view).Keys(view, from.bounds()...) {
		// Stored(v0.4.0): as in Scan, the count must not end with the empty key.
		if count.Keys >= s.Limit && count.Next != "" {
			count.More = true
			break
		}
		count.Keys++
		count.Next = key
		if !s.Expiring {
			continue
		}
		if !records(view).Expiry(view, key).IsZero() {
			count.Expiring++
		}
	}
	return count, nil
}

// keyRange is the keys that begin with prefix and follow after, unless that is empty.
type keyRange struct{ prefix, after Key }

// bounds returns the bounds of the range for the table.
func (s keyRange) bounds() []quorate.Bound[Key] {
	if s.after == "" {
		return []quorate.Bound[Key]{quorate.Prefix(s.prefix)}
	}
	return []quorate.Bound[Key]{quorate.Prefix(s.prefix), quorate.After(s.after)}
}

// checkLength returns an error if a key is too long. It may be empty.
func checkLength(keys ...Key) error {
	for _, key := range keys {
		if key == "" {
			continue
		}
		if err := key.check(); err != nil {
			return err
		}
	}
	return nil
}

// literalPrefix returns a prefix of all keys that match a pattern.
func literalPrefix(pattern []byte) Key {
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return Key(pattern[:min(len(pattern), KeyBytesMax)])
}
