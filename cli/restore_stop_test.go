package cli_test

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// stoppingReader calls stop at its first read, and gives 16 bytes at a time.
type stoppingReader struct {
	*strings.Reader
	stop func()
}

func (r stoppingReader) Read(p []byte) (int, error) {
	r.stop()
	return r.Reader.Read(p[:min(len(p), 16)])
}

// A stop interrupts serve --restore with exit code 0, and the next start restores again.
func TestServe_StopsDuringRestore(t *testing.T) {
	testkit.Long(t)
	state, err := os.ReadFile("../node/testdata/backup-v1.qbk")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--alone", "--restore=-", "--data-dir", t.TempDir(), "--http=127.0.0.1:0", "--peer", testkit.FreeAddr(t)}
	for _, content := range []string{string(state), "{\"revision\":1}\n" + strings.Repeat("\n", 100), string(state)} {
		ctx, stop := context.WithCancel(testkit.Context(t))
		defer stop()
		in := stoppingReader{strings.NewReader(content), stop}
		var log testkit.Buffer
		exit := cli.Run(ctx, kv.Service, args, in, io.Discard, &log)
		if read := len(content) - in.Len(); exit != 0 || read != 16 {
			t.Fatalf("exit code %d after %d bytes, want 0 after 16:\n%s", exit, read, &log)
		}
	}
}
