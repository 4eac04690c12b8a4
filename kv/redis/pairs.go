package redis

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// removeNames returns HDEL key field …, or one of its variants.
func removeNames(of string) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		e, err := load(tx, args[0], of)
		if err != nil {
			return quorate.Value{}, err
		}
		defer e.release()
		removed := int64(0)
		for _, name := range args[1:] {
			if e.removeName(name) {
				removed++
			}
		}
		if removed == 0 {
			return values.Int(0), nil
		}
		return values.Int(removed), e.save(tx)
	}
}

// count returns HLEN key, or one of its variants.
func count(of string) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		e, err := load(view, args[0], of)
		if err != nil {
			return quorate.Value{}, err
		}
		defer e.release()
		return values.Int(int64(e.len())), nil
	}
}

// hasName returns HEXISTS key field, or SISMEMBER.
func hasName(of string) readFunc {
	return func(view *quorate.View, args [][]byte) (quorate.Value, error) {
		e, err := load(view, args[0], of)
		if err != nil {
			return values.Int(0), err
		}
		defer e.release()
		if e.get(args[1]).Kind() == values.KindNone {
			return values.Int(0), nil
		}
		return values.Int(1), nil
	}
}
