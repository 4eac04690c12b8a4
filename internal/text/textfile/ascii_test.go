package textfile_test

import (
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/textfile"
)

func TestPEM_JoinedFilesInAnyEncodings(t *testing.T) {
	const block = "-----BEGIN A-----\nYWJj\n-----END A-----"
	for _, first := range []string{block, "  " + strings.ReplaceAll(block, "\n", " \r\n\t") + "\r\n\r\n", strings.ReplaceAll(block, "\n", "\r")} {
		for firstName, a := range testkit.Encodings(first) {
			for secondName, b := range testkit.Encodings(block) {
				rest := textfile.PEM(slices.Concat(a, b))
				for i := range 2 {
					var found *pem.Block
					found, rest = pem.Decode(rest)
					if found == nil || string(found.Bytes) != "abc" {
						t.Fatalf("%q in %s, then %s: block %d is %v", first, firstName, secondName, i+1, found)
					}
				}
			}
		}
	}
}
