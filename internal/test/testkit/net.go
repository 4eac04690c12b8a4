package testkit

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	mathrand "math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// Listen listens on a loopback port. Prefer it to FreeAddr where the server accepts a listener.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // the server may have closed it
	return l
}

// Operating systems take the ports of outgoing connections from a range above portMax.
const portMin, portMax = 12_000, 32_000

// FreeAddr returns a loopback address at which nothing listens, for a server that listens by itself
// or for none.
//
// The port stays free until the test ends. No outgoing connection can get it, and another socket on
// the same port reserves it from other calls of FreeAddr, also in other processes.
func FreeAddr(t testing.TB) string {
	t.Helper()
	addr, reservation, err := ReserveAddr()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reservation.Close() })
	return addr
}

// FreeAddrs returns n addresses from FreeAddr.
func FreeAddrs(t testing.TB, n int) []string {
	t.Helper()
	addrs := make([]string, n)
	for i := range addrs {
		addrs[i] = FreeAddr(t)
	}
	return addrs
}

// ReserveAddr is FreeAddr without a test. It also returns the reservation of the port, which the caller must close.
func ReserveAddr() (string, io.Closer, error) {
	for range 1000 {
		addr := fmt.Sprintf("127.0.0.1:%d", portMin+mathrand.IntN(portMax-portMin))
		reservation, err := reserve(addr)
		if err != nil {
			continue
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			_ = reservation.Close()
			continue
		}
		_ = l.Close() // no connection was accepted
		return addr, reservation, nil
	}
	return "", nil, errors.New("no free port found")
}

// reserve takes a port in a way that lets a server listen on it. Wine 8 cannot open UDP sockets for Go,
// and macOS has only one loopback address.
func reserve(addr string) (io.Closer, error) {
	if runtime.GOOS == "windows" {
		return net.Listen("tcp", strings.Replace(addr, "127.0.0.1", "127.0.0.2", 1))
	}
	return net.ListenPacket("udp", addr)
}

// Server is what httpapi.Server and respapi.Server have in common.
type Server interface {
	Serve(net.Listener) error
	Shutdown(context.Context) error
}

// Serve runs a server until the test ends, and then awaits its calls in progress.
func Serve(t testing.TB, server Server, l net.Listener) {
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			t.Errorf("shut down the server: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
}

// PipeListener is a listener whose connections are pipes, for servers in a testing/synctest bubble.
// A write to a pipe waits for the reader: there is no buffer.
type PipeListener struct {
	// Conns are the connections to accept.
	Conns  chan net.Conn
	closed chan struct{}
	close  func()
}

// NewPipeListener returns a PipeListener. Call it in the bubble.
func NewPipeListener() *PipeListener {
	closed := make(chan struct{})
	return &PipeListener{Conns: make(chan net.Conn), closed: closed, close: sync.OnceFunc(func() { close(closed) })}
}

// Accept implements net.Listener.
func (l *PipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.Conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *PipeListener) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (*PipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }

// Dial returns the client's end of a new connection.
func (l *PipeListener) Dial(t testing.TB) net.Conn {
	client, server := net.Pipe()
	l.Conns <- server
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// Certificate returns the configurations of a server at 127.0.0.1 and of a client that trusts it.
// The certificate is also valid in a testing/synctest bubble, where the year is 2000.
func Certificate(t testing.TB) (server, client *tls.Config) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
}
