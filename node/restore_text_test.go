package node_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

func TestRestore_RowsThatAreNotText_AreRefused(t *testing.T) {
	for name, text := range testkit.RefusedEncodings(`{"table":"by owner","key":"` + strings.Repeat("k", 50) + `","row":null}`) {
		if _, err := node.Restore(post, onDisk(vfs.NewMem()), bytes.NewReader(text)); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
