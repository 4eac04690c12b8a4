package cli

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/ports"
)

// The default addresses of dev and of clients.
const (
	defaultHTTP = "127.0.0.1:7300"
	defaultRESP = "127.0.0.1:7301"
	defaultPeer = "127.0.0.1:7302"
)

// nodeAddress returns the host and port of a node's address, which can be a URL.
func nodeAddress(text string) (string, error) {
	addr := strings.TrimSuffix(strings.TrimPrefix(text, "redis://"), "/")
	if scheme, _, found := strings.Cut(addr, "://"); found && !strings.Contains(addr, "@") {
		return "", fmt.Errorf("address %q: not %s: give the Redis address of a node as host:port, such as %s", text, scheme, defaultRESP)
	}
	return addr, checkAddress(addr, defaultRESP)
}

// checkAddress returns an error if addr is not of the form host:port, like example.
func checkAddress(addr, example string) error {
	if strings.Contains(addr, "@") { // the error must not repeat a password
		return fmt.Errorf("an address has no user or password: write it as host:port, such as %s, and use --username and --password-file", example)
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil || port == "" || strings.ContainsAny(addr, "/?# ") {
		return fmt.Errorf("address %q: write it as host:port, such as %s", addr, example)
	}
	return nil
}

// checkPeer returns an error for an address at which other nodes cannot reach this one.
func checkPeer(addr string) error {
	if err := checkListen(addr); err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(addr); ports.IsWildcard(host) {
		return fmt.Errorf("address %q: give the host name at which the other nodes reach this one", addr)
	}
	return nil
}

// checkListen returns an error for an address at which a node cannot listen for others.
func checkListen(addr string) error {
	if err := checkAddress(addr, defaultPeer); err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(addr)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("address %q: give a port from 1 to 65535", addr)
	}
	return nil
}

// scheme returns that of URLs with or without TLS.
func scheme(config *tls.Config) string {
	if config != nil {
		return "https"
	}
	return "http"
}
