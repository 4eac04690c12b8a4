package draw

import (
	"encoding/binary"
	"hash/fnv"
	"math/rand/v2"
	"time"
)

// Source returns the random generator of one component of a seed. Components have names, so that a
// new one does not change the numbers of the others.
func Source(seed uint64, component string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(component))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// Pick returns one of several values.
func Pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// Between returns a duration between two, each order of magnitude equally likely.
func Between(r *rand.Rand, low, high time.Duration) time.Duration {
	d := low
	for d < high/2 && r.IntN(3) > 0 {
		d *= 2
	}
	return d + time.Duration(r.Int64N(int64(d)))
}

// Within returns a duration from -d to d.
func Within(r *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(2*d)+1)) - d
}

// Bytes returns bytes that depend only on a number, and cannot be compressed.
func Bytes(number, size int) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], uint64(number))
	data := make([]byte, size)
	rand.NewChaCha8(key).Read(data)
	return data
}
