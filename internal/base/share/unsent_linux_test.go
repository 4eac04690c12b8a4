package share_test

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/share"
)

// The kernel takes little for a client that does not read.
func TestLimitUnsent(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	share.LimitUnsent(server)
	if err := errors.Join(client.(*net.TCPConn).SetReadBuffer(64<<10), server.SetWriteDeadline(time.Now().Add(100*time.Millisecond))); err != nil {
		t.Fatal(err)
	}
	if n, _ := server.Write(make([]byte, 16<<20)); n > 1<<20 {
		t.Errorf("the kernel has taken %d bytes", n)
	}
}
