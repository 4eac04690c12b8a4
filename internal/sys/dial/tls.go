package dial

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Secure does a client's TLS handshake with the host of addr, within a time limit. It closes conn if that fails.
func Secure(ctx context.Context, conn net.Conn, addr string, config *tls.Config, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	config = config.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr) // it was dialed
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the error says more
		return nil, err
	}
	return secured, nil
}
