//go:build (amd64 || arm64) && !race

package rawconn_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/quorate/quorate/internal/sys/nowait"
	"github.com/quorate/quorate/internal/sys/rawconn"
)

func TestWrap_TryWrite_StopsAtAFullSocket(t *testing.T) {
	near, far := pair(t)
	conn := rawconn.Wrap(near)
	piece := make([]byte, 100_000)
	var sent []byte
	for source, n := rand.NewChaCha8([32]byte{}), len(piece); n == len(piece); {
		_, _ = source.Read(piece) // it never fails
		n = nowait.TryWrite(conn, piece)
		sent = append(sent, piece[:n]...)
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	if n := nowait.TryWrite(conn, piece); n != 0 {
		t.Errorf("a closed connection took %d bytes", n)
	}
	if got, err := io.ReadAll(far); err != nil || len(sent) == 0 || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes arrived: %v", len(got), len(sent), err)
	}
}
