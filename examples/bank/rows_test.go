//go:build long

package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// The accounts leave as text, somebody edits them, and a new bank opens with them.
func TestBank_MovesAsText(t *testing.T) {
	old := openBank(t, t.TempDir())
	for _, name := range names {
		if _, err := quorate.Do(testkit.Context(t), old, Open{Account: name, Balance: openingBalance}); err != nil {
			t.Fatal(err)
		}
	}
	var backup, rows bytes.Buffer
	if err := old.Backup(testkit.Context(t), &backup); err != nil {
		t.Fatal(err)
	}
	if err := node.ExportRows(service, node.Config{Dir: t.TempDir()}, &backup, &rows); err != nil {
		t.Fatal(err)
	}
	edited := strings.Replace(rows.String(), `"key":"bob","row":{"balance":100`, `"key":"bob","row":{"balance":175`, 1)

	dir := t.TempDir()
	if _, err := node.Restore(service, node.Config{Dir: dir}, strings.NewReader(edited)); err != nil {
		t.Fatal(err)
	}
	if sum, err := quorate.Ask(testkit.Context(t), openBank(t, dir), Total{}); err != nil || sum != 4*openingBalance+75 {
		t.Errorf("the new bank has %d, %v", sum, err)
	}
}

func openBank(t *testing.T, dir string) *node.Node {
	t.Helper()
	n, err := node.Open(t.Context(), service, node.Config{Dir: dir, Peer: testkit.FreeAddr(t), Alone: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	return n
}
