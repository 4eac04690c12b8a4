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
	for _, variable := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		withMock(t, func(t *testing.T, m *mock) {
			store := m.store()
			setenv(t, noKey, "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1/task", variable+"="+large)
			_, err := store.Get(t.Context(), "a")
			wantError(t, err, "over the limit of 1 MiB")
		})
	}
	_, err := newTransport(large)
	wantError(t, err, "over the limit of 4 MiB")
}
