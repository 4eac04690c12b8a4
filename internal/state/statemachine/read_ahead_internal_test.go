package statemachine

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/bridge"
)

// Whatever the arguments are, their pattern makes the key from which it was derived.
func TestKeyPattern_ReproducesItsKey(t *testing.T) {
	text := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 2, 9, '0', '1', 0xff}), 0, 14)
	rapid.Check(t, func(t *rapid.T) {
		key, call := text.Draw(t, "key"), bridge.NewCall("ANY", rapid.SliceOfN(text, 0, 10).Draw(t, "args"))
		args := keyArgs(&call)
		if got := patternOf(key, args, 1).appendKey(nil, args); len(got) != 1 || !bytes.Equal(got[0], key) {
			t.Fatalf("got %q", got)
		}
	})
}
