package jsonwire_test

import (
	"math/rand/v2"
	"testing"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

func TestNameOfKey_IsExact(t *testing.T) {
	for _, plain := range []string{"", "café", `{"base64":"YWJj"}`, `{"base64":"?"}`} {
		if name := jsonwire.NameOfKey(plain); name != plain {
			t.Errorf("the name of %q is %q", plain, name)
		}
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		key := string([]byte{byte(random.Uint32()), byte(random.Uint32())})
		for range 3 { // a name can be a key too
			name := jsonwire.NameOfKey(key)
			if !utf8.ValidString(name) || jsonwire.KeyOfName(name) != key {
				t.Fatalf("the name of %q is %q, which is read as %q", key, name, jsonwire.KeyOfName(name))
			}
			key = name
		}
	}
}
