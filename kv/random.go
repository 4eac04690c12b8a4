package kv

import (
	"math/rand/v2"

	"github.com/quorate/quorate"
)

// Random returns a pseudorandom key, or an error with code quorate.CodeNotFound if there are no
// keys. Every key can be chosen, but not with equal probability: it descends from the first byte of
// the keys to the last and chooses each next byte uniformly from those that occur.
type Random struct {
	// The same number chooses the same key while the keys do not change.
	Number uint64 `doc:"a random number"`
}

// randomSeeksMax bounds the seeks of one Random: enough for 100 bytes with ten choices each. After
// that, it returns the first key with the chosen prefix.
const randomSeeksMax = 1000

// Read implements quorate.Query.
func (r Random) Read(view *quorate.View) (Key, error) {
	draw := rand.New(rand.NewPCG(r.Number, 0))
	chosen, found := first(view)
	if !found {
		return "", quorate.Errorf(quorate.CodeNotFound, "there are no keys")
	}
	for seeks, depth := 0, 0; seeks < randomSeeksMax; depth++ {
		prefix := chosen[:depth]
		branches := []Key{chosen}
		for at := chosen; ; seeks++ {
			next, ok := prefix+"\x00", true
			if len(at) > depth {
				next, ok = successor(at[:depth+1])
			}
			if ok {
				at, ok = first(view, quorate.Prefix(prefix), quorate.From(next))
			}
			if !ok {
				break
			}
			branches = append(branches, at)
		}
		chosen = branches[draw.IntN(len(branches))]
		if len(chosen) == depth {
			break
		}
	}
	return chosen, nil
}

// first returns the first key within bounds.
func first(view *quorate.View, bounds ...quorate.Bound[Key]) (key Key, found bool) {
	for key := range records(view).Keys(view, bounds...) {
		return key, true
	}
	return "", false
}

// successor returns the first key after all those with a prefix, if its last byte can be
// incremented.
func successor(prefix Key) (key Key, ok bool) {
	last := len(prefix) - 1
	if prefix[last] == 0xff {
		return "", false // the shorter prefix ends here too
	}
	return prefix[:last] + Key([]byte{prefix[last] + 1}), true
}
