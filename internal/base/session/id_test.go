package session

import (
	"fmt"
	"testing"
)

func TestParseID(t *testing.T) {
	for id, want := range map[string]string{
		"s#1": "s 1 true", "a#b#18446744073709551615": "a#b 18446744073709551615 true", "s#0": " 0 false", "s#01": " 0 false", "s#+1": " 0 false",
		"#1": " 0 false", "s": " 0 false", "s#": " 0 false", "s#18446744073709551616": " 0 false", "": " 0 false",
	} {
		name, number, ok := ParseID(id)
		if got := fmt.Sprint(name, " ", number, " ", ok); got != want {
			t.Errorf("%q: %s, want %s", id, got, want)
		}
		if ok && ID(name, number) != id {
			t.Errorf("%q became %q", id, ID(name, number))
		}
	}
}
