package node_test

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate"
)

// The checksums of its inputs do not count toward the limit of a follower's transaction.
func TestUpdate_OnAFollower_NearItsSizeLimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 2)}
		defer w.close()
		w.startWith(nil, oldTags)
		const keyBytes, fitting = 4000, 5220 // 20 MiB less a few keys
		for keys, fits := range map[int]bool{fitting: true, fitting + 50: false} {
			err := w.nodes[1].Update(t.Context(), func(tx *quorate.Tx) error {
				for i := range keys {
					oldTags.Get(tx, fmt.Sprintf("%0*d", keyBytes, i))
				}
				oldTags.Put(tx, "done", "")
				return nil
			})
			if fits && err != nil || !fits && quorate.CodeOf(err) != quorate.CodeTooLarge {
				t.Errorf("with %d keys: %v", keys, err)
			}
		}
	})
}
