package floor_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/quorate/quorate/bench/internal/floor"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestLeader_Serve_AnswersAfterAMajorityHasTheWrite(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs fdatasync")
	}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	var followers []string
	for _, dir := range dirs[1:] {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		followers = append(followers, listener.Addr().String())
		go func() { _ = floor.Follow(dir, listener) }()
	}
	leader, clients := must(floor.Lead(dirs[0], followers)), must(net.Listen("tcp", "127.0.0.1:0"))
	defer clients.Close()
	go func() { _ = leader.Serve(clients) }()
	conn := must(net.Dial("tcp", clients.Addr().String()))
	defer conn.Close()

	must(io.WriteString(conn, "PING\r\nSET the-key the-value\r\nGET k\r\n"))
	const want = "+PONG\r\n+OK\r\n$8\r\n12345678\r\n"
	got := make([]byte, len(want))
	if must(io.ReadFull(conn, got)); string(got) != want {
		t.Fatalf("got %q, want %q", got, want)
	}
	copies := 0
	for _, dir := range dirs {
		for _, file := range must(filepath.Glob(filepath.Join(dir, "*"))) {
			copies += bytes.Count(must(os.ReadFile(file)), []byte("the-keythe-value"))
		}
	}
	if copies < 2 {
		t.Errorf("%d nodes have the write", copies)
	}
}
