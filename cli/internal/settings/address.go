package settings

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/sys/ports"
)

// The default addresses of dev and of clients.
const (
	DefaultHTTP = "127.0.0.1:7300"
	DefaultRESP = "127.0.0.1:7301"
	DefaultPeer = "127.0.0.1:7302"
)

// NodeAddress returns the host and port of a node's address, which can be a URL.
func NodeAddress(text string) (string, error) {
	addr := strings.TrimSuffix(strings.TrimPrefix(text, "redis://"), "/")
	if scheme, _, found := strings.Cut(addr, "://"); found && !strings.Contains(addr, "@") {
		return "", fmt.Errorf("address %q: not %s: give the Redis address of a node as host:port, such as %s", text, scheme, DefaultRESP)
	}
	return addr, CheckAddress(addr, DefaultRESP)
}

// CheckAddress returns an error if addr is not of the form host:port, like example.
func CheckAddress(addr, example string) error {
	if strings.Contains(addr, "@") { // the error must not repeat a password
		return fmt.Errorf("an address must not contain a user or password: write it as host:port, such as %s, and use --username and --password-file", example)
	}
	if addr == "" {
		return fmt.Errorf("an address is empty: write it as host:port, such as %s, or remove the comma before or after it", example)
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil || port == "" || strings.ContainsAny(addr, `/?# ,;'"`) || strings.ContainsFunc(addr, screen.IsControl) {
		return fmt.Errorf("address %q: write it as host:port, such as %s", addr, example)
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Errorf("address %q: give a port from 1 to 65535", addr)
	}
	return nil
}

// CheckPeer returns an error for an address at which other nodes cannot reach this one.
func CheckPeer(addr string) error {
	if err := CheckListen(addr); err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(addr); ports.IsWildcard(host) {
		return fmt.Errorf("address %q: give the host name at which the other nodes reach this one", addr)
	}
	return nil
}

// CheckListen returns an error for an address at which a node cannot listen for others.
func CheckListen(addr string) error {
	if err := CheckAddress(addr, DefaultPeer); err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(addr)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("address %q: give a port from 1 to 65535", addr)
	}
	return nil
}

// CheckPorts returns the failure for addresses of which one is invalid, or two need the same port.
func CheckPorts(all []ports.Port) error {
	for i, port := range all {
		if err := CheckAddress(port.Addr, DefaultHTTP); err != nil {
			return failure.Usage("--%s: %v", port.Name, err)
		}
		for _, earlier := range all[:i] {
			if samePort(earlier.Addr, port.Addr) {
				return failure.Usage("--%s %s and --%s %s are the same port: use a different port for each", earlier.Name, earlier.Addr, port.Name, port.Addr)
			}
		}
	}
	return nil
}

// samePort reports whether a program cannot listen at both of two valid addresses.
func samePort(a, b string) bool {
	parse := func(addr string) (host string, number int) {
		host, port, _ := net.SplitHostPort(addr)
		number, _ = net.LookupPort("tcp", port)
		if host == "localhost" {
			host = "127.0.0.1"
		}
		return host, number
	}
	hostA, portA := parse(a)
	hostB, portB := parse(b)
	return portA == portB && portA != 0 && (hostA == hostB || ports.IsWildcard(hostA) || ports.IsWildcard(hostB))
}

// HostName returns the name that the header Host of a request has, without its port. The text may be a URL, or have a
// port or a wildcard.
func HostName(text string) (string, error) {
	name := strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(text, "http://"), "https://"), "/")
	if host, port, err := net.SplitHostPort(name); err == nil && isInteger(port) {
		name = host
	}
	if name = strings.Trim(name, "[]"); net.ParseIP(name) != nil {
		return name, nil
	}
	if strings.HasPrefix(name, "*.") {
		name = name[1:]
	}
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.M, unicode.N) && !strings.ContainsRune(".-_", r)
	}) {
		return "", fmt.Errorf("%q is not a host name such as db.example.com, or .example.com for a whole domain; separate names with commas", text)
	}
	return name, nil
}

// Scheme returns that of URLs with or without TLS.
func Scheme(config *tls.Config) string {
	if config != nil {
		return "https"
	}
	return "http"
}

func isInteger(word string) bool {
	_, err := strconv.ParseInt(word, 10, 64)
	return err == nil
}
