package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestDataDir_NotMigrated_NamesTheCommand(t *testing.T) {
	for name, identity := range map[string]string{
		"of v0.1.0":   `{"version": 1, "service": "kv", "node": "0102030405060708", "peer": "127.0.0.1:7302"}`,
		"interrupted": `{"version": 9999, "migrating": true, "service": "kv", "node": "0102030405060708", "peer": "127.0.0.1:7302"}`,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "node.json"), []byte(identity), 0o600); err != nil {
			t.Fatal(err)
		}
		_, started := node.Start(kv.Service, node.Config{Dir: dir, Peer: "127.0.0.1:7302", Alone: true})
		_, recovered := node.RecoverDirectory(kv.Service, dir, true)
		_, restored := node.Restore(kv.Service, node.Config{Dir: dir}, strings.NewReader(""))
		for _, err := range []error{started, recovered, restored} {
			if !errors.Is(err, node.ErrPermanent) {
				t.Fatalf("%s: %v, want a permanent error", name, err)
			}
			text := err.Error()
			if !strings.Contains(text, "release v0.1.0") || !strings.Contains(text, " migrate --data-dir ") || strings.Contains(text, "damaged") || strings.Contains(text, " away") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
