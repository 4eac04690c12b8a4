//go:build long

package s3

import (
	"os"
	"testing"

	"github.com/quorate/quorate/internal/text/textfile"
)

func TestFiles_OverTheLimit(t *testing.T) {
	large := writeFile(t, "")
	must(t, os.Truncate(large, textfile.PEMBytesMax+1))
	for variable, want := range map[string]string{"AWS_CONFIG_FILE": "1 MiB", "AWS_SHARED_CREDENTIALS_FILE": "1 MiB", "AWS_CA_BUNDLE": "4 MiB"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, large)
			_, err := Open("s3://bkt")
			wantError(t, err, "over the limit of "+want)
		})
	}
}
