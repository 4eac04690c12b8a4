package diskspace

import "testing"

func TestHeldBytes(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for name, c := range map[string]struct{ state, retained, free, want int64 }{
		"a small state is sent again instead": {10 * mib, 0, 100 * gib, 256 * mib},
		"a large state needs a long log":      {10 * gib, 0, 1000 * gib, 40 * gib},
		"retained entries do not count":       {gib, gib, 100 * gib, 5 * gib},
		"a small disk is not filled":          {10 * gib, 40 * mib, 400 * mib, 100 * mib},
	} {
		if got := heldBytes(c.state, c.retained, c.free); got != c.want {
			t.Errorf("%s: %d MiB, want %d MiB", name, got/mib, c.want/mib)
		}
	}
}
