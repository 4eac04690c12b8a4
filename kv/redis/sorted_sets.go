package redis

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// sortedSetCommands returns the commands on sorted sets, except those for ranges. A sorted set is a
// map from members to scores, ordered by score and then by member.
func sortedSetCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"ZADD":        {write: zadd(false)},
		"ZINCRBY":     {write: zadd(true)},
		"ZREM":        {write: removeNames(typeZSet)},
		"ZPOPMIN":     {write: zpop(false), reply: pairsReply},
		"ZPOPMAX":     {write: zpop(true), reply: pairsReply},
		"ZCARD":       {read: count(typeZSet)},
		"ZSCORE":      {read: zscore},
		"ZMSCORE":     {read: zmscore},
		"ZRANK":       {read: zrank(false)},
		"ZREVRANK":    {read: zrank(true)},
		"ZSCAN":       {read: scanElements(typeZSet)},
		"ZRANDMEMBER": {read: randomElements(typeZSet, "WITHSCORES"), reply: pairsReply},
	}
}

// sortByScore returns members in the order of a sorted set.
func sortByScore(list []quorate.Value) []quorate.Value {
	members := slices.Collect(slices.Chunk(list, 2))
	slices.SortFunc(members, func(a, b []quorate.Value) int {
		return cmp.Or(cmp.Compare(a[1].Float(), b[1].Float()), strings.Compare(a[0].Text(), b[0].Text()))
	})
	return slices.Concat(members...)
}

// zaddOptions are the options of ZADD.
type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// readZadd parses the options, and returns the scores and members after them.
func (o *zaddOptions) read(args [][]byte) ([][]byte, error) {
	for len(args) > 0 && o.set(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return nil, errSyntax
	case o.nx && o.xx:
		return nil, newError("XX and NX options at the same time are not compatible")
	case o.gt && o.nx || o.lt && o.nx || o.gt && o.lt:
		return nil, newError("GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		return nil, newError("INCR option supports a single increment-element pair")
	}
	return args, nil
}

// set sets an option, or returns false if the argument is none.
func (o *zaddOptions) set(arg []byte) bool {
	if len(arg) == 0 || arg[0] < 'A' { // as most scores
		return false
	}
	option := map[string]*bool{"NX": &o.nx, "XX": &o.xx, "GT": &o.gt, "LT": &o.lt, "CH": &o.ch, "INCR": &o.incr}[word(arg)]
	if option != nil {
		*option = true
	}
	return option != nil
}

// zadd returns ZADD key [options] score member …, or ZINCRBY, which has the option INCR.
func zadd(incr bool) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		o := zaddOptions{incr: incr}
		given, err := o.read(args[1:])
		scores := make([]float64, len(given)/2)
		for i := 0; i < len(scores) && err == nil; i++ {
			scores[i], err = parseScore(given[2*i])
		}
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		set, err := load(tx, args[0], typeZSet)
		if err != nil {
			return quorate.Value{}, err
		}
		defer set.release()
		added, changed := int64(0), int64(0)
		var result quorate.Value
		for i, score := range scores {
			was := set.get(given[2*i+1])
			exists := was.Kind() != values.KindNone
			if o.incr && exists {
				score += was.Float()
			}
			if math.IsNaN(score) {
				return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "resulting score is not a number (NaN)")
			}
			switch {
			case exists && (o.nx || o.lt && score >= was.Float() || o.gt && score <= was.Float()), !exists && o.xx:
				continue
			case !exists:
				added++
			case score != was.Float():
				changed++
			}
			result = values.Float(score)
			if !exists || score != was.Float() {
				set.set(given[2*i+1], values.Float(score+0)) // 0 for -0, as in small sets of Redis
			}
		}
		if added+changed > 0 {
			err = set.save(tx)
		}
		switch {
		case o.incr:
			return result, err
		case o.ch:
			return values.Int(added + changed), err
		}
		return values.Int(added), err
	}
}

// parseScore parses a score.
func parseScore(arg []byte) (float64, error) {
	if n, err := parseInt(arg); err == nil {
		return float64(n), nil
	}
	text := string(arg)
	f, err := parseDouble(text)
	if err != nil || strings.TrimSpace(text) != text {
		return 0, errNotFloat
	}
	return f, nil
}

// parseDouble parses a number as strtod does. A number that is too large or too small is one with
// the error strconv.ErrRange.
func parseDouble(text string) (float64, error) {
	mantissa, exponent := strings.ToLower(text), "e"
	if strings.HasPrefix(strings.TrimLeft(mantissa, "+-"), "0x") {
		if exponent = "p"; !strings.Contains(mantissa, exponent) {
			text += "p0"
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	mantissa, _, _ = strings.Cut(mantissa, exponent)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return f, strconv.ErrRange
	case err != nil || math.IsNaN(f) || strings.Contains(text, "_"):
		return 0, errNotFloat
	case f == 0 && strings.ContainsAny(mantissa, "123456789abcdef"):
		return f, strconv.ErrRange
	}
	return f, nil
}

// zpop returns ZPOPMIN key [count], or ZPOPMAX.
func zpop(highest bool) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		if len(args) > 2 {
			return quorate.Value{}, refuse(errSyntax)
		}
		n, err := readPopCount(args[1:])
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		set, err := load(tx, args[0], typeZSet)
		if err != nil || set.len() == 0 || n == 0 {
			return values.List(), err
		}
		defer set.release()
		from, to := 0, int(min(n, int64(set.len())))
		if highest {
			from, to = set.len()-to, set.len()
		}
		popped, err := set.slice(from, to)
		if err != nil {
			return quorate.Value{}, err
		}
		if highest {
			popped = reversed(popped)
		}
		set.remove(from, to)
		if err = set.save(tx); len(args) == 1 {
			return values.List(popped...), err
		}
		return values.Map(popped...), err
	}
}

// readPopCount parses [count], 1 by default.
func readPopCount(args [][]byte) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	n, err := parseInt(args[0])
	if err != nil || n < 0 {
		return 0, newError("value is out of range, must be positive")
	}
	return n, nil
}

// reversed returns pairs in the opposite order.
func reversed(list []quorate.Value) []quorate.Value {
	backward := make([]quorate.Value, 0, len(list))
	for i := len(list) - 2; i >= 0; i -= 2 {
		backward = append(backward, list[i], list[i+1])
	}
	return backward
}

// zscore is ZSCORE key member.
func zscore(view *quorate.View, args [][]byte) (quorate.Value, error) {
	set, err := load(view, args[0], typeZSet)
	if err != nil {
		return quorate.Value{}, err
	}
	defer set.release()
	return set.get(args[1]), nil
}

// zmscore is ZMSCORE key member ….
func zmscore(view *quorate.View, args [][]byte) (quorate.Value, error) {
	set, err := load(view, args[0], typeZSet)
	if err != nil {
		return quorate.Value{}, err
	}
	defer set.release()
	scores := make([]quorate.Value, len(args)-1)
	for i, name := range args[1:] {
		scores[i] = set.get(name)
	}
	return values.List(scores...), nil
}

// zrank returns ZRANK key member, or ZREVRANK.
func zrank(backward bool) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		set, err := load(view, args[0], typeZSet)
		if err != nil {
			return quorate.Value{}, err
		}
		defer set.release()
		at := set.find(args[1])
		switch {
		case at < 0:
			return quorate.Value{}, nil
		case backward:
			at = set.len() - 1 - at
		}
		return values.Int(int64(at)), nil
	}
}
