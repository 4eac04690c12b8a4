package lua

import (
	"math"

	"github.com/yuin/gopher-lua"
)

// random48 is the generator of Redis (src/rand.c), so that a script which calls math.randomseed gets
// the same numbers.
type random48 uint64

func newRandom48(seed int32) random48 { return random48(uint64(uint32(seed))<<16 | 0x330E) }

// next returns a number from 0 to 1<<31 - 1.
func (r *random48) next() int {
	*r = (*r*0x5DEECE66D + 0xB) & (1<<48 - 1)
	return int(*r >> 17)
}

// random is math.random([[from,] to]).
func random(l *lua.LState) int {
	part := float64(runOf(l).random.next()%math.MaxInt32) / math.MaxInt32
	if l.GetTop() == 0 {
		return push(l, lua.LNumber(part))
	}
	from, to := 1, l.CheckInt(1)
	if l.GetTop() > 1 {
		from, to = to, l.CheckInt(2)
	}
	if from > to {
		l.ArgError(min(l.GetTop(), 2), "interval is empty")
	}
	return push(l, lua.LNumber(math.Floor(part*float64(to-from+1))+float64(from)))
}

// randomSeed is math.randomseed(seed).
func randomSeed(l *lua.LState) int {
	runOf(l).random = newRandom48(int32(l.CheckInt(1)))
	return 0
}
