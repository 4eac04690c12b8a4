package redis

import (
	"errors"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/values"
)

// sortedSetRangeCommands returns the commands on ranges of sorted sets.
func sortedSetRangeCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"ZRANGE":           {read: zrange(rangeQuery{}), reply: pairsReply},
		"ZREVRANGE":        {read: zrange(rangeQuery{by: byRank, backward: true, fixed: true}), reply: pairsReply},
		"ZRANGEBYSCORE":    {read: zrange(rangeQuery{by: byScore, fixed: true}), reply: pairsReply},
		"ZREVRANGEBYSCORE": {read: zrange(rangeQuery{by: byScore, backward: true, fixed: true}), reply: pairsReply},
		"ZRANGEBYLEX":      {read: zrange(rangeQuery{by: byName, fixed: true}), reply: pairsReply},
		"ZREVRANGEBYLEX":   {read: zrange(rangeQuery{by: byName, backward: true, fixed: true}), reply: pairsReply},
		"ZCOUNT":           {read: zcount(byScore)},
		"ZLEXCOUNT":        {read: zcount(byName)},
		"ZRANGESTORE":      {write: zrangestore},
		"ZREMRANGEBYRANK":  {write: zremrange(byRank)},
		"ZREMRANGEBYSCORE": {write: zremrange(byScore)},
		"ZREMRANGEBYLEX":   {write: zremrange(byName)},
	}
}

// order is what the ends of a range are.
type order int

const (
	byRank order = iota
	byScore
	byName
)

// part returns the positions of a range in a sorted set: the first, and the one after the last.
type part func(set *elements) (from, to int)

// readPart parses the ends of a range.
func readPart(by order, first, last []byte) (part, error) {
	switch by {
	case byScore:
		low, lowOpen, lowErr := readScoreEnd(first)
		high, highOpen, highErr := readScoreEnd(last)
		if errors.Join(lowErr, highErr) != nil {
			return nil, newError("min or max is not a float")
		}
		return between(
			func(k collection.Key) bool { return k.Number < low || k.Number == low && lowOpen },
			func(k collection.Key) bool { return k.Number < high || k.Number == high && !highOpen }), nil
	case byName:
		low, lowErr := readNameEnd(first)
		high, highErr := readNameEnd(last)
		if errors.Join(lowErr, highErr) != nil {
			return nil, newError("min or max not valid string range item")
		}
		return between(
			func(k collection.Key) bool { c := low.compare(k.Text); return c > 0 || c == 0 && low.open },
			func(k collection.Key) bool { c := high.compare(k.Text); return c > 0 || c == 0 && !high.open }), nil
	}
	start, err := parseInt(first)
	stop, errStop := parseInt(last)
	if errors.Join(err, errStop) != nil {
		return nil, errNotInteger
	}
	return func(set *elements) (from, to int) { return span(set.len(), start, stop) }, nil
}

// between returns the part from the first member that is not below a range to the last that is not above
// it. Upto holds for members below the range and in it.
func between(below, upto func(collection.Key) bool) part {
	return func(set *elements) (from, to int) {
		from = set.search(0, below)
		return from, set.search(from, upto)
	}
}

// span returns the half-open range from start to stop of n elements. Negative positions count from
// the end.
func span(n int, start, stop int64) (from, to int) {
	start, stop = position(start, n), position(stop, n)
	start, stop = max(start, 0), min(stop, int64(n)-1)
	if start > stop {
		return 0, 0
	}
	return int(start), int(stop) + 1
}

// position returns a position from the start, which is negative if it is before it.
func position(at int64, n int) int64 {
	if at < 0 {
		return at + int64(n)
	}
	return at
}

// readScoreEnd parses 5, (5 or -inf as strtod does, which ignores leading spaces.
func readScoreEnd(arg []byte) (score float64, open bool, err error) {
	text, _, _ := strings.Cut(string(arg), "\x00")
	text, open = strings.CutPrefix(text, "(")
	if text == "" {
		return 0, open, nil
	}
	score, err = parseDouble(strings.TrimLeft(text, " \t\n\v\f\r"))
	if errors.Is(err, strconv.ErrRange) {
		err = nil
	}
	return score, open, err
}

// nameEnd is one end of a range of names.
type nameEnd struct {
	name string
	open bool
	// beyond is -1 before all names, 1 after all, and else 0.
	beyond int
}

// compare returns whether the end is before a name (-1), equal (0), or after it (1).
func (e nameEnd) compare(name string) int {
	if e.beyond != 0 {
		return e.beyond
	}
	return strings.Compare(e.name, name)
}

// readNameEnd parses -, +, [name or (name.
func readNameEnd(arg []byte) (nameEnd, error) {
	switch text := string(arg); {
	case text == "-":
		return nameEnd{beyond: -1}, nil
	case text == "+":
		return nameEnd{beyond: 1}, nil
	case strings.HasPrefix(text, "["), strings.HasPrefix(text, "("):
		return nameEnd{name: text[1:], open: text[0] == '('}, nil
	}
	return nameEnd{}, errSyntax
}

// rangeQuery holds the arguments of ZRANGE and its variants.
type rangeQuery struct {
	by            order
	backward      bool
	fixed         bool // the name of the command says the order
	scores        bool
	offset, limit int64
	part          part
}

// read parses start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES].
func (q *rangeQuery) read(args [][]byte, stores bool) error {
	q.limit = -1
	for i := 2; i < len(args); i++ {
		switch name := word(args[i]); {
		case name == "WITHSCORES" && !stores:
			q.scores = true
		case name == "LIMIT" && i+2 < len(args):
			var err, errLimit error
			q.offset, err = parseInt(args[i+1])
			q.limit, errLimit = parseInt(args[i+2])
			if errors.Join(err, errLimit) != nil {
				return errNotInteger
			}
			i += 2
		case name == "REV" && !q.fixed && !q.backward:
			q.backward = true
		case name == "BYLEX" && !q.fixed && q.by == byRank:
			q.by = byName
		case name == "BYSCORE" && !q.fixed && q.by == byRank:
			q.by = byScore
		default:
			return errSyntax
		}
	}
	switch {
	case q.limit != -1 && q.by == byRank:
		return newError("syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	case q.scores && q.by == byName:
		return newError("syntax error, WITHSCORES not supported in combination with BYLEX")
	}
	first, last := args[0], args[1]
	if q.backward && q.by != byRank {
		first, last = last, first
	}
	var err error
	q.part, err = readPart(q.by, first, last)
	return err
}

// run returns the members within the range, in its direction.
func (q *rangeQuery) run(set *elements) ([]quorate.Value, error) {
	from, to := q.part(set)
	switch n := int64(to - from); {
	case q.by == byRank && q.backward:
		from, to = set.len()-to, set.len()-from
	case q.by == byRank:
	case q.offset < 0 || q.offset >= n:
		return nil, nil
	default:
		count := n - q.offset
		if q.limit >= 0 {
			count = min(count, q.limit)
		}
		if q.backward {
			from = to - int(q.offset+count)
		} else {
			from += int(q.offset)
		}
		to = from + int(count)
	}
	list, err := set.slice(from, to)
	if q.backward {
		list = reversed(list)
	}
	return list, err
}

// zrange returns ZRANGE key start stop [options], or one of its variants.
func zrange(form rangeQuery) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		q := form
		if err := q.read(args[1:], false); err != nil {
			return quorate.Value{}, refuse(err)
		}
		set, err := load(view, args[0], typeZSet)
		if err != nil {
			return quorate.Value{}, err
		}
		found, err := q.run(set)
		if q.scores {
			return values.Map(found...), err
		}
		return values.List(everySecond(found, 0)...), err
	}
}

// zrangestore is ZRANGESTORE destination source start stop [options].
func zrangestore(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	var q rangeQuery
	if err := q.read(args[2:], true); err != nil {
		return quorate.Value{}, refuse(err)
	}
	set, err := load(tx, args[1], typeZSet)
	if err != nil {
		return quorate.Value{}, err
	}
	found, err := q.run(set)
	if err != nil {
		return quorate.Value{}, err
	}
	return values.Int(int64(len(found) / 2)), replace(tx, args[0], typeZSet, sortByScore(found))
}

// zcount returns ZCOUNT key min max, or ZLEXCOUNT.
func zcount(by order) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		within, err := readPart(by, args[1], args[2])
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		set, err := load(view, args[0], typeZSet)
		if err != nil {
			return quorate.Value{}, err
		}
		from, to := within(set)
		return values.Int(int64(to - from)), nil
	}
}

// zremrange returns ZREMRANGEBYRANK key start stop, or one of its variants.
func zremrange(by order) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		within, err := readPart(by, args[1], args[2])
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		set, err := load(tx, args[0], typeZSet)
		if err != nil {
			return quorate.Value{}, err
		}
		from, to := within(set)
		if from >= to {
			return values.Int(0), nil
		}
		set.remove(from, to)
		return values.Int(int64(to - from)), set.save(tx)
	}
}
