package redis

import (
	"math"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// Types of collections, as in kv.TypeOf.
const (
	typeHash = collection.Hash
	typeList = collection.List
	typeSet  = collection.Set
	typeZSet = collection.ZSet
)

// hashCommands returns the commands on hashes.
func hashCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"HSET":         {write: hset("hset")},
		"HMSET":        {write: hset("hmset"), reply: constant(ok())},
		"HSETNX":       {write: hsetnx},
		"HDEL":         {write: removeNames(typeHash)},
		"HINCRBY":      {write: hincrby},
		"HINCRBYFLOAT": {write: hincrbyfloat},
		"HGET":         {read: hget},
		"HMGET":        {read: hmget},
		"HGETALL":      {read: hgetall},
		"HKEYS":        {read: hkeys},
		"HVALS":        {read: hvals},
		"HLEN":         {read: count(typeHash)},
		"HEXISTS":      {read: hasName(typeHash)},
		"HSTRLEN":      {read: hstrlen},
		"HSCAN":        {read: scanElements(typeHash)},
		"HRANDFIELD":   {read: randomElements(typeHash, "WITHVALUES"), reply: pairsReply},
	}
}

// hset returns HSET key field value …, or HMSET.
func hset(command string) writeFunc {
	return func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
		if len(args)%2 == 0 {
			return quorate.Value{}, refuse(errArity(command))
		}
		hash, err := load(tx, args[0], typeHash)
		if err != nil {
			return quorate.Value{}, err
		}
		defer hash.release()
		added := int64(0)
		for i := 1; i < len(args); i += 2 {
			if hash.set(args[i], element(args[i+1])) {
				added++
			}
		}
		return values.Int(added), hash.save(tx)
	}
}

// hsetnx is HSETNX key field value.
func hsetnx(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	hash, err := load(tx, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	defer hash.release()
	if hash.find(args[1]) >= 0 {
		return values.Int(0), nil
	}
	hash.set(args[1], element(args[2]))
	return values.Int(1), hash.save(tx)
}

// hincrby is HINCRBY key field increment.
func hincrby(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	by, err := parseInt(args[2])
	if err != nil {
		return quorate.Value{}, refuse(err)
	}
	hash, err := load(tx, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	defer hash.release()
	value := hash.get(args[1])
	if value.Kind() == values.KindBytes {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "hash value is not an integer")
	}
	was := value.Int()
	if by > 0 && was > math.MaxInt64-by || by < 0 && was < math.MinInt64-by {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "increment or decrement would overflow")
	}
	hash.set(args[1], values.Int(was+by))
	return values.Int(was + by), hash.save(tx)
}

// hincrbyfloat is HINCRBYFLOAT key field increment.
func hincrbyfloat(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	by := kv.Number(args[2])
	if by.Validate() != nil {
		return quorate.Value{}, refuse(errNotFloat)
	}
	if _, finite := by.Add("0"); !finite {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "value is NaN or Infinity")
	}
	hash, err := load(tx, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	was := kv.Number("0")
	if value := hash.get(args[1]); value.Kind() != values.KindNone {
		was = kv.Number(value.String())
	}
	if was.Validate() != nil {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "hash value is not a float")
	}
	sum, finite := was.Add(by)
	if !finite {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "increment would produce NaN or Infinity")
	}
	hash.set(args[1], element([]byte(sum)))
	return values.Bytes(string(sum)), hash.save(tx)
}

// hget is HGET key field.
func hget(view *quorate.View, args [][]byte) (quorate.Value, error) {
	hash, err := load(view, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	defer hash.release()
	return plain(hash.get(args[1])), nil
}

// hmget is HMGET key field ….
func hmget(view *quorate.View, args [][]byte) (quorate.Value, error) {
	hash, err := load(view, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	defer hash.release()
	found := make([]quorate.Value, len(args)-1)
	for i, name := range args[1:] {
		found[i] = plain(hash.get(name))
	}
	return values.List(found...), nil
}

// loadAll returns all elements under a key.
func loadAll(from quorate.Reader, key []byte, typ string) ([]quorate.Value, error) {
	e, err := load(from, key, typ)
	if err != nil {
		return nil, err
	}
	return e.all()
}

// hgetall is HGETALL key.
func hgetall(view *quorate.View, args [][]byte) (quorate.Value, error) {
	list, err := loadAll(view, args[0], typeHash)
	return values.Map(plainAll(list)...), err
}

// hkeys is HKEYS key.
func hkeys(view *quorate.View, args [][]byte) (quorate.Value, error) {
	list, err := loadAll(view, args[0], typeHash)
	return values.List(everySecond(list, 0)...), err
}

// hvals is HVALS key.
func hvals(view *quorate.View, args [][]byte) (quorate.Value, error) {
	list, err := loadAll(view, args[0], typeHash)
	return values.List(plainAll(everySecond(list, 1))...), err
}

// hstrlen is HSTRLEN key field.
func hstrlen(view *quorate.View, args [][]byte) (quorate.Value, error) {
	hash, err := load(view, args[0], typeHash)
	if err != nil {
		return quorate.Value{}, err
	}
	return values.Int(int64(len(hash.get(args[1]).String()))), nil
}
