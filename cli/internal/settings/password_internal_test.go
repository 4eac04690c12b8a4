package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A file gives the password that every release reads in it, or is refused: the hash of a user is of those bytes.
func TestReadPassword_SameBytesOrRefused(t *testing.T) {
	const notText, empty = "save it as UTF-8", "is empty"
	file := filepath.Join(t.TempDir(), "password")
	for _, test := range []struct{ content, released, refusal string }{
		{content: "pä", released: "pä"},
		{content: "pä\n", released: "pä"},
		{content: "pä\r\n\r\n", released: "pä"},
		{content: "pä\r", released: "pä"},
		{content: "\r\n \n\tpä \r\n \r\n", released: "\tpä "},
		{content: "a\r\n# b\r\n", released: "a\r\n# b"},
		{content: "pä\r\n\x1a", released: "pä\r\n\x1a"},
		{content: "p\ufffd", released: "p\ufffd"},
		{content: "\ufeffpä\r\n", released: "pä"},
		{content: "\ufeff\ufeffpä", released: "\ufeffpä"},
		{content: "\xff\xfep\x00\xe4\x00\r\x00\n\x00", released: "pä"},
		{content: "\xfe\xff\x00p\x00\xe4\x00\n", released: "pä"},
		{content: "\xff\xfe\x3d\xd8\x00\xde", released: "😀"},
		{content: "\xff\xfep\x00\n\x00ab", released: "p\n\u6261"}, // ASCII after UTF-16

		{"p\x00\xe4\x00\n\x00", "pä", notText},                                      // UTF-16 without a mark
		{"\x00p\x00\xe4", "pä", notText},                                            // and big-endian
		{"\xff\xfe\x00\x00p\x00\x00\x00\xe4\x00\x00\x00", "pä", notText},            // UTF-32, whose mark begins as that of UTF-16
		{"\x00\x00\xfe\xff\x00\x00\x00p\x00\x00\x00\xe4", "pä", notText},            // and big-endian
		{"p\x00\x00\x00", "p", notText},                                             // and without a mark
		{"pä\r\nx\x00\r\x00\n\x00", "pä\r\nx\x00\r\x00\n\x00", notText},             // UTF-16 after UTF-8
		{"\xff\xfep\x00\n", "\xff\xfep\x00", notText},                               // a line feed after UTF-16
		{"\xff\xfep\x00\x3d\xd8", "p\ufffd", notText},                               // half a surrogate pair
		{"\xfe\xff\x00p\xd8\x3d", "\xfe\xff\x00p\xd8\x3d", notText},                 // and big-endian
		{"\xff\xfep\x00\xfd\xff", "p\ufffd", notText},                               // U+FFFD in UTF-16
		{"p\xe4\r\n", "p\xe4", notText},                                             // Latin-1
		{"\ufeffp\xe4", "p\xe4", notText},                                           // and after a mark
		{"a\x00\x91\x82\x93\x84\x95\x86", "a\x00\x91\x82\x93\x84\x95\x86", notText}, // random bytes
		{"ab\x00c", "ab\x00c", notText},
		{" \n", " ", empty},
		{"\xfe\xff\x00\n", "\xfe\xff\x00", empty},
	} {
		if err := os.WriteFile(file, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		password, err := ReadPassword("password-file", file)
		if test.refusal == "" && (err != nil || password != test.released) {
			t.Errorf("%q has the password %q (%v), want %q", test.content, password, err, test.released)
		}
		if test.refusal != "" && (err == nil || !strings.Contains(err.Error(), test.refusal)) {
			t.Errorf("%q has the password %q (%v), want the error %q", test.content, password, err, test.refusal)
		}
	}
}

func TestReadPassword_AsWindowsWritesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for _, content := range []string{"pä\r\n", "\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if password, err := ReadPassword("password-file", file); password != "pä" || err != nil {
			t.Errorf("%q has the password %q (%v)", content, password, err)
		}
	}
}
