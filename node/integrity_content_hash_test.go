package node_test

import (
	"context"
	"errors"
	"testing"

	"github.com/quorate/quorate/internal/base/inner"
)

func TestContentHash_EndsWithItsContext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := inner.Of(c.nodes[0]).ContentHash(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("err = %v", err)
		}
	})
}
