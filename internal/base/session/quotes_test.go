package session_test

import (
	"testing"

	"github.com/quorate/quorate/internal/base/session"
)

func TestUnquote(t *testing.T) {
	for id, want := range map[string]string{
		`abc`: `abc`, `"abc"`: `abc`, `"a\"b\\"`: `a"b\`, `"a"b"`: `"a"b"`, `"a\"`: `"a\"`, `""`: `""`, `"`: `"`,
	} {
		if got := session.Unquote(id); got != want {
			t.Errorf("%s becomes %s, want %s", id, got, want)
		}
	}
}
