package sample

import (
	"math"
	"time"

	"pgregory.net/rapid"
)

type (
	// KeyName is a named string.
	KeyName string
	// KeyPlace is a key of two fields.
	KeyPlace struct {
		Shelf string
		Row   uint32
	}
	// WideKey has a field of each kind that can precede others in a key.
	WideKey struct {
		Text   string
		Raw    []byte
		Tiny   int8
		Place  KeyPlace
		Port   uint16
		Yes    bool
		At     time.Time
		Wait   time.Duration
		ID     [3]byte
		Number int
		Count  uint64
		Name   KeyName
	}
)

// DrawText draws short strings of bytes around those with a meaning in keys, so that two are often
// similar.
func DrawText(t *rapid.T) string {
	return string(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 0, 1, 2, 'a', 0xfe, 0xff}), 0, 4).Draw(t, "text"))
}

// DrawTime draws a time in any zone, often an extreme one.
func DrawTime(t *rapid.T) time.Time {
	seconds := rapid.OneOf(rapid.Int64(), rapid.Int64Range(-2, 2),
		rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt64, -62135596800, 1764_000_000})).Draw(t, "seconds")
	nanos := rapid.SampledFrom([]int64{0, 1, 255, 256, 999_999_999}).Draw(t, "nanoseconds")
	return time.Unix(seconds, nanos).In(time.FixedZone("", 3600*rapid.IntRange(-12, 12).Draw(t, "zone")))
}
