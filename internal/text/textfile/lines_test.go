package textfile_test

import (
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/textfile"
)

// Files that were joined give all their blocks, or are refused. No block is lost.
func TestDecodePEM_JoinedFiles(t *testing.T) {
	const block = "-----BEGIN A-----\nYWJj\n-----END A-----"
	for _, first := range []string{block, "  " + strings.ReplaceAll(block, "\n", " \r\n\t") + "\r\n\r\n", strings.ReplaceAll(block, "\n", "\r"), block + "\n\x1a"} {
		for _, second := range []string{block, block + "\n"} { // of odd and even length
			for firstName, a := range testkit.Encodings(first) {
				for secondName, b := range testkit.Encodings(second) {
					rest, err := textfile.DecodePEM(slices.Concat(a, b))
					if strings.Fields(firstName)[0] != strings.Fields(secondName)[0] {
						if !errors.Is(err, textfile.ErrEncoding) {
							t.Errorf("%q in %s, then %q in %s: %v", first, firstName, second, secondName, err)
						}
						continue
					}
					for i := range 2 {
						var found *pem.Block
						found, rest = pem.Decode(rest)
						if found == nil || string(found.Bytes) != "abc" {
							t.Fatalf("%q in %s, then %s: block %d is %v, %v", first, firstName, secondName, i+1, found, err)
						}
					}
				}
			}
		}
	}
}
