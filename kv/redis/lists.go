package redis

import (
	"cmp"
	"math"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// listCommands returns the commands on lists, except those that wait.
func listCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"LPUSH":     {write: push(true, false)},
		"RPUSH":     {write: push(false, false)},
		"LPUSHX":    {write: push(true, true)},
		"RPUSHX":    {write: push(false, true)},
		"LPOP":      {write: pop("lpop", true), counts: true},
		"RPOP":      {write: pop("rpop", false), counts: true},
		"LTRIM":     {write: ltrim, reply: constant(ok())},
		"LSET":      {write: lset, reply: constant(ok())},
		"LREM":      {write: lrem},
		"LINSERT":   {write: linsert},
		"LMOVE":     {write: lmove},
		"RPOPLPUSH": {write: rpoplpush},
		"LLEN":      {read: count(typeList)},
		"LINDEX":    {read: lindex},
		"LRANGE":    {read: lrange},
		"LPOS":      {read: lpos},
	}
}

// push returns LPUSH key element …, or RPUSH. With existing, it changes only lists that exist.
func push(left, existing bool) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		list, err := load(tx, args[0], typeList)
		if err != nil || existing && list.len() == 0 {
			return values.Int(0), err
		}
		defer list.release()
		added := make([]quorate.Value, len(args)-1)
		for i, text := range args[1:] {
			added[i] = element(text)
		}
		at := list.len()
		if left {
			slices.Reverse(added)
			at = 0
		}
		list.insert(at, added...)
		return values.Int(int64(list.len())), list.save(tx)
	}
}

// pop returns LPOP key [count], or RPOP.
func pop(command string, left bool) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		if len(args) > 2 {
			return quorate.Value{}, refuse(errArity(command))
		}
		n, err := readPopCount(args[1:])
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
		list, err := load(tx, args[0], typeList)
		switch {
		case err != nil || list.len() == 0:
			return quorate.Value{}, err
		case n == 0:
			return values.List(), nil
		}
		defer list.release()
		from, to := 0, int(min(n, int64(list.len())))
		if !left {
			from, to = list.len()-to, list.len()
		}
		popped, err := list.slice(from, to)
		if err != nil {
			return quorate.Value{}, err
		}
		if !left {
			slices.Reverse(popped)
		}
		list.remove(from, to)
		if err = list.save(tx); len(args) == 1 {
			return plain(popped[0]), err
		}
		return values.List(plainAll(popped)...), err
	}
}

// ltrim is LTRIM key start stop.
func ltrim(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	list, from, to, err := loadSpan(tx, args)
	if err != nil || from == 0 && to == list.len() {
		return quorate.Value{}, err
	}
	list.remove(to, list.len())
	list.remove(0, from)
	return quorate.Value{}, list.save(tx)
}

// lrange is LRANGE key start stop.
func lrange(view *quorate.View, args [][]byte) (quorate.Value, error) {
	list, from, to, err := loadSpan(view, args)
	if err != nil {
		return quorate.Value{}, err
	}
	found, err := list.slice(from, to)
	return values.List(plainAll(found)...), err
}

// loadSpan returns a list and the range that the arguments key start stop say.
func loadSpan(at quorate.Reader, args [][]byte) (list *elements, from, to int, err error) {
	start, err := parseInt(args[1])
	if err != nil {
		return nil, 0, 0, refuse(err)
	}
	stop, err := parseInt(args[2])
	if err != nil {
		return nil, 0, 0, refuse(err)
	}
	if list, err = load(at, args[0], typeList); err != nil {
		return nil, 0, 0, err
	}
	from, to = span(list.len(), start, stop)
	return list, from, to, nil
}

// lset is LSET key index element.
func lset(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	list, err := load(tx, args[0], typeList)
	if err != nil {
		return quorate.Value{}, err
	}
	if list.len() == 0 {
		return quorate.Value{}, refuse(errNoSuchKey)
	}
	index, err := parseInt(args[1])
	if err != nil {
		return quorate.Value{}, refuse(err)
	}
	at := position(index, list.len())
	if at < 0 || at >= int64(list.len()) {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "index out of range")
	}
	list.remove(int(at), int(at)+1)
	list.insert(int(at), element(args[2]))
	return quorate.Value{}, list.save(tx)
}

// lindex is LINDEX key index.
func lindex(view *quorate.View, args [][]byte) (quorate.Value, error) {
	list, err := load(view, args[0], typeList)
	if err != nil || list.len() == 0 {
		return quorate.Value{}, err
	}
	defer list.release()
	index, err := parseInt(args[1])
	if err != nil {
		return quorate.Value{}, refuse(err)
	}
	at := position(index, list.len())
	if at < 0 || at >= int64(list.len()) {
		return quorate.Value{}, nil
	}
	found, err := list.slice(int(at), int(at)+1)
	if err != nil {
		return quorate.Value{}, err
	}
	return plain(found[0]), nil
}

// lrem is LREM key count element. A negative count removes the last ones.
func lrem(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	most, err := parseInt(args[1])
	if err != nil {
		return quorate.Value{}, refuse(err)
	}
	list, err := load(tx, args[0], typeList)
	if err != nil {
		return quorate.Value{}, err
	}
	all, err := list.all()
	if err != nil {
		return quorate.Value{}, err
	}
	rank := int64(1)
	if most < 0 {
		rank = -1
	}
	places := findAll(all, element(args[2]), rank, max(most, -most), 0)
	if len(places) == 0 {
		return values.Int(0), nil
	}
	slices.SortFunc(places, func(a, b quorate.Value) int { return cmp.Compare(b.Int(), a.Int()) })
	for _, at := range places { // from the last to the first, which then keep their positions
		list.remove(int(at.Int()), int(at.Int())+1)
	}
	return values.Int(int64(len(places))), list.save(tx)
}

// linsert is LINSERT key BEFORE | AFTER pivot element.
func linsert(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	side := word(args[1])
	if side != "BEFORE" && side != "AFTER" {
		return quorate.Value{}, refuse(errSyntax)
	}
	list, err := load(tx, args[0], typeList)
	if err != nil || list.len() == 0 {
		return values.Int(0), err
	}
	all, err := list.all()
	if err != nil {
		return quorate.Value{}, err
	}
	at := slices.IndexFunc(all, element(args[2]).Equal)
	if at < 0 {
		return values.Int(-1), nil
	}
	if side == "AFTER" {
		at++
	}
	list.insert(at, element(args[3]))
	return values.Int(int64(list.len())), list.save(tx)
}

// rpoplpush is RPOPLPUSH source destination.
func rpoplpush(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	return lmove(tx, [][]byte{args[0], args[1], []byte("RIGHT"), []byte("LEFT")})
}

// lmove is LMOVE source destination LEFT | RIGHT LEFT | RIGHT.
func lmove(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	from, to := word(args[2]), word(args[3])
	if from != "LEFT" && from != "RIGHT" || to != "LEFT" && to != "RIGHT" {
		return quorate.Value{}, refuse(errSyntax)
	}
	list, err := load(tx, args[0], typeList)
	if err != nil || list.len() == 0 {
		return quorate.Value{}, err
	}
	into, err := load(tx, args[1], typeList)
	if err != nil {
		return quorate.Value{}, destinationError(tx, args[1], err)
	}
	at := 0
	if from == "RIGHT" {
		at = list.len() - 1
	}
	moved, err := list.slice(at, at+1)
	if err != nil {
		return quorate.Value{}, err
	}
	if list.remove(at, at+1); string(list.key) == string(into.key) {
		into = list
	} else if err = list.save(tx); err != nil {
		return quorate.Value{}, err
	}
	at = 0
	if to == "RIGHT" {
		at = into.len()
	}
	into.insert(at, moved...)
	return plain(moved[0]), into.save(tx)
}

// lpos is LPOS key element [RANK rank] [COUNT count] [MAXLEN length].
func lpos(view *quorate.View, args [][]byte) (quorate.Value, error) {
	rank, most, compared := int64(1), int64(-1), int64(0)
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			return quorate.Value{}, refuse(errSyntax)
		}
		n, err := parseInt(args[i+1])
		switch word(args[i]) {
		case "RANK":
			switch {
			case err != nil:
			case n == math.MinInt64:
				err = newError("value is out of range, value must between -9223372036854775807 and 9223372036854775807")
			case n == 0:
				err = newError("RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
			}
			rank = n
		case "COUNT":
			if most = n; err != nil || n < 0 {
				err = newError("COUNT can't be negative")
			}
		case "MAXLEN":
			if compared = n; err != nil || n < 0 {
				err = newError("MAXLEN can't be negative")
			}
		default:
			err = errSyntax
		}
		if err != nil {
			return quorate.Value{}, refuse(err)
		}
	}
	list, err := loadAll(view, args[0], typeList)
	if err != nil {
		return quorate.Value{}, err
	}
	places := findAll(list, element(args[1]), rank, max(most, -most), compared)
	switch {
	case most >= 0:
		return values.List(places...), nil
	case len(places) == 0:
		return quorate.Value{}, nil
	}
	return places[0], nil
}

// findAll returns up to most positions of an element, all if most is 0. It begins with the match
// number rank, from the end if that is negative, and compares up to a number of elements, all if
// that is 0.
func findAll(list []quorate.Value, wanted quorate.Value, rank, most, compared int64) (places []quorate.Value) {
	skipped := max(rank, -rank) - 1
	for i := range list {
		at := i
		if rank < 0 {
			at = len(list) - 1 - i
		}
		if compared > 0 && int64(i) == compared || most > 0 && int64(len(places)) == most {
			break
		}
		if !list[at].Equal(wanted) {
			continue
		}
		if skipped--; skipped < 0 {
			places = append(places, values.Int(int64(at)))
		}
	}
	return places
}
