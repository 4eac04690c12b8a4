package platform

import (
	"net"
	"testing"
)

func TestHidesMachine(t *testing.T) {
	for _, tt := range []struct {
		host, resolved string
		want           bool
	}{
		{"node1", "127.0.1.1", true},
		{"node1", "::1", true},
		{"node1", "10.0.0.1", false},
		{"localhost", "127.0.0.1", false},
		{"a.localhost", "127.0.0.1", false},
		{"127.0.0.1", "127.0.0.1", false},
		{"::1", "::1", false},
	} {
		if got := hidesMachine(tt.host, net.ParseIP(tt.resolved)); got != tt.want {
			t.Errorf("hidesMachine(%s, %s) = %v", tt.host, tt.resolved, got)
		}
	}
}

func TestListen(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "localhost:0"} {
		l, err := Listen(addr)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if ip := l.Addr().(*net.TCPAddr).IP; !ip.IsLoopback() {
			t.Errorf("%s listens on %v", addr, ip)
		}
	}
	if l, err := Listen("nowhere"); err == nil {
		l.Close()
		t.Error("an address without a port is accepted")
	}
}
