package redis

import (
	"math"
	"math/rand/v2"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/glob"
	"github.com/quorate/quorate/values"
)

// scanElements returns HSCAN key cursor [MATCH pattern] [COUNT count], or its variants. A small
// collection is on one page, as in Redis. The pages of a large one are in the order of its names, so that
// no change makes them miss an element that exists throughout.
func scanElements(of string) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		cursor, err := readCursor(args[1])
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		e, err := load(view, args[0], of)
		if err != nil {
			return quorate.Value{}, err
		}
		options, err := readScan(args[2:])
		if err == nil && options.typ != "" {
			err = errSyntax
		}
		if e.len() > 0 && err != nil {
			return quorate.Value{}, refuse(err)
		}
		list, next, err := e.page(cursor, int(options.count))
		if err != nil {
			return quorate.Value{}, err
		}
		var page []quorate.Value
		for i := 0; i < len(list); i += 2 {
			if options.pattern != nil && !glob.Match(options.pattern, []byte(list[i].Text())) {
				continue
			}
			page = append(page, list[i])
			if of != typeSet {
				page = append(page, digits(list[i+1]))
			}
		}
		return values.List(values.Bytes(strconv.FormatUint(next, 10)), values.List(page...)), nil
	}
}

// page returns about count elements from a cursor on, and the next cursor, 0 after the last element. A
// cursor is the Number of a collection.NameKey. Names with the same one are on one page.
func (e *elements) page(cursor uint64, count int) (list []quorate.Value, next uint64, err error) {
	if e.large == nil {
		return e.list, 0, nil
	}
	from := e.large.SearchNames(func(k collection.Key) bool { return k.Number < float64(cursor) })
	to := min(from+count, e.len())
	if list, err = e.large.SliceNames(from, to, elementsBytesMax); err != nil || to == e.len() {
		return list, 0, err
	}
	last := collection.NameKey(list[len(list)-2].Text()).Number
	same, err := e.large.SliceNames(to, e.large.SearchNames(func(k collection.Key) bool { return k.Number <= last }), elementsBytesMax)
	return append(list, same...), uint64(last) + 1, err
}

// digits returns a stored element as text, even a score.
func digits(v quorate.Value) quorate.Value {
	if v.Kind() == values.KindFloat {
		return values.Bytes(resp.AppendDigits(nil, v.Float()))
	}
	return plain(v)
}

// randomBytesMax bounds the reply to a command for random elements, which may be repeated.
const randomBytesMax = quorate.TxBytesMax

// randomElements returns HRANDFIELD key [count [WITHVALUES]], or its variants. A negative count
// allows the same element more than once.
func randomElements(of, option string) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		count, err := readRandomCount(args[1:], option)
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		e, err := load(view, args[0], of)
		if err != nil || len(args) == 1 && e.len() == 0 {
			return quorate.Value{}, err
		}
		if len(args) == 1 {
			count = 1
		}
		picked, err := pick(e, count)
		switch {
		case err != nil:
			return quorate.Value{}, err
		case len(args) == 1:
			return picked[0], nil
		}
		if len(args) == 3 {
			return values.Map(plainAll(picked)...), nil
		}
		return values.List(everySecond(picked, 0)...), nil
	}
}

// readRandomCount parses [count [option]].
func readRandomCount(args [][]byte, option string) (int64, error) {
	if len(args) == 0 {
		return 0, nil
	}
	if option == "" && len(args) > 1 {
		return 0, errSyntax
	}
	count, err := parseInt(args[0])
	switch {
	case err != nil:
		return 0, err
	case count == math.MinInt64:
		return 0, newError("value is out of range, value must between -9223372036854775807 and 9223372036854775807")
	case len(args) > 2, len(args) == 2 && word(args[1]) != option:
		return 0, errSyntax
	case len(args) == 2 && (count < -math.MaxInt64/2 || count > math.MaxInt64/2):
		return 0, newError("value is out of range")
	}
	return count, nil
}

// pick returns random elements: up to count different ones, or -count of any.
func pick(e *elements, count int64) (picked []quorate.Value, err error) {
	n := e.len()
	if count >= int64(n) || n == 0 {
		return e.all()
	}
	size := 0
	add := func(at int) error {
		element, err := e.slice(at, at+1)
		if err != nil {
			return err
		}
		picked = append(picked, element...)
		if size += element[0].Size() + element[1].Size(); size > randomBytesMax {
			return quorate.Errorf(quorate.CodeTooLarge, "the reply would have more than %d bytes", randomBytesMax)
		}
		return nil
	}
	for ; count < 0 && err == nil; count++ {
		err = add(rand.IntN(n))
	}
	// Robert Floyd's algorithm draws each set of positions with the same probability.
	drawn := make(map[int]bool, count)
	for last := n - int(count); last < n && err == nil; last++ {
		at := rand.IntN(last + 1)
		if drawn[at] {
			at = last
		}
		drawn[at] = true
		err = add(at)
	}
	return picked, err
}
