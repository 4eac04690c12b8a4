//go:build long

package redisdiff

import (
	"net"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
)

// server is one side of a comparison. Each connection of a sequence goes to the
// next of its addresses: those of the nodes of a cluster, or only one.
type server struct {
	name  string
	addrs []string
}

// dial opens the connection with a number.
func (s server) dial(number int) (net.Conn, error) {
	return net.DialTimeout("tcp", s.addrs[number%len(s.addrs)], answerMax)
}

// startRedis runs a redis-server until the test ends. It is as small as ours: strings of 1 MiB at
// most.
func startRedis(t testing.TB) server {
	t.Helper()
	return server{name: "redis-server", addrs: []string{procs.StartRedis(t, "--proto-max-bulk-len", "1mb", "--databases", "16")}}
}
