package server_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/server"
)

// slowFile gives one byte a millisecond, and ignores contexts.
type slowFile struct{ io.Reader }

func (f slowFile) Read(p []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return f.Reader.Read(p[:1])
}

func TestRun_StopsDuringARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		config, rows := inMemory(1)[0], strings.NewReader(`{"revision":1}`+strings.Repeat("\n", 100))
		config.Node.Restore = func() (io.ReadCloser, error) {
			time.AfterFunc(30*time.Millisecond, stop)
			return io.NopCloser(slowFile{rows}), nil
		}
		must(t, server.Run(ctx, kv.Service, config))
		if read := int(rows.Size()) - rows.Len(); read == 0 || read > 31 {
			t.Errorf("the server has read %d bytes, want about 30", read)
		}
	})
}
