package node_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestBackup_Converted_NamesTheCause(t *testing.T) {
	backup, err := os.ReadFile("testdata/backup-v1.qbk")
	if err != nil {
		t.Fatal(err)
	}
	var latin1 []rune
	ascii := bytes.Clone(backup)
	for i, b := range backup {
		latin1 = append(latin1, rune(b))
		if b >= utf8.RuneSelf {
			ascii[i] = '?'
		}
	}
	converted := testkit.Encodings(string(latin1))
	for want, content := range map[string][]byte{
		"mark, as > and | do in PowerShell": converted["UTF-16LE with BOM"],
		"text with a byte order mark":       converted["UTF-16BE with BOM"],
		"with a byte order mark, as":        converted["UTF-8 with BOM"],
		"text in UTF-8":                     bytes.ToValidUTF8(backup, []byte("\ufffd")),
		"text in ASCII":                     ascii,
		"converted to CRLF":                 append(bytes.ReplaceAll(backup, []byte("\n"), []byte("\r\n")), "\r\n"...),
		"compressed":                        append([]byte("\x1f\x8b"), backup...),
	} {
		_, verifyErr := node.VerifyBackup(bytes.NewReader(content))
		inBubble(t, func(t *testing.T) {
			_, restoreErr := node.Restore(kv.Service, newCluster(t, 1).config(0), bytes.NewReader(content))
			for _, err := range []error{verifyErr, restoreErr} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%v, want %q", err, want)
				}
			}
		})
	}
	for n := range backup {
		if _, err := node.VerifyBackup(bytes.NewReader(backup[:n])); err == nil || strings.Contains(err.Error(), "converted") {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	if _, err := node.VerifyBackup(strings.NewReader("\ufeff\r\n{}")); err == nil || !strings.Contains(err.Error(), "it contains JSON") {
		t.Errorf("rows: %v", err)
	}
}
