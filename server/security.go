package server

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/pki"
)

// secure chooses the TLS of all ports, and refuses ports that other machines could use without a login.
func (s *Server) secure() error {
	c := &s.config
	switch {
	case c.TLS != nil:
		// The caller's own HTTP server may offer HTTP/2, which the HTTP API does not speak.
		s.tls = c.TLS.Clone()
		s.tls.NextProtos = slices.DeleteFunc(slices.Clone(s.tls.NextProtos), func(name string) bool { return name == "h2" })
	case c.Certificate != nil:
		s.tls = c.Certificate.ServerTLS()
	case c.Secret != nil:
		s.tls = c.Secret.ServerTLS(c.certificateNames()...)
	}
	if c.Node.PeerTLS == nil && c.Secret != nil {
		c.Node.PeerTLS = c.Secret
	}
	c.Node.Certificates = c.expiries()
	if c.Certificate != nil {
		chains := map[string]func() []*x509.Certificate{"api": c.Certificate.Chain}
		maps.Copy(chains, c.Node.CertificateChains)
		c.Node.CertificateChains = chains
	}
	if c.Node.AlsoPlain {
		c.Log.Warn("the cluster is not private until all nodes run without --tls-also-plain")
	}
	if c.Insecure {
		return nil
	}
	return c.keepPrivate()
}

// expiries returns Node.Certificates with the certificates that come from files.
func (c *Config) expiries() map[string]func() time.Time {
	all := make(map[string]func() time.Time)
	if files := c.Certificate; files != nil {
		all["api"] = files.Expiry
	}
	if files, ok := c.Node.PeerTLS.(*pki.Files); ok {
		all["peer"] = files.Expiry
	}
	maps.Copy(all, c.Node.Certificates)
	return all
}

// redisTLS returns the TLS of the Redis port. On this machine, the command line reaches that port with only the secret,
// whatever certificate the other clients get.
func (s *Server) redisTLS() *tls.Config {
	if s.config.Secret == nil {
		return s.tls
	}
	return inner.Of(s.config.Secret).LocalServerTLS(s.tls)
}

// certificateNames returns the host names and IP addresses at which clients may reach this node.
func (c *Config) certificateNames() []string {
	names := slices.DeleteFunc(c.hosts(), ports.IsWildcard)
	for i, name := range names {
		if strings.HasPrefix(name, ".") {
			names[i] = "*" + name
		}
	}
	interfaces, _ := net.InterfaceAddrs() // Hosts can name them too
	for _, addr := range interfaces {
		ip, _, _ := strings.Cut(addr.String(), "/")
		names = append(names, ip)
	}
	return names
}

// hasLogin reports whether clients can be required to log in from the first start on.
func (c *Config) hasLogin() bool { return c.Secret != nil || c.Password != "" }

// keepPrivate returns an error if other machines are to reach a port that has no login.
func (c *Config) keepPrivate() error {
	for _, l := range c.Listeners {
		if !l.Authenticates && l.Addr != "" && ports.LeavesMachine(l.Addr) {
			return &ports.ExposedError{Name: l.Name, Addr: l.Addr, Own: true}
		}
	}
	var open []ports.Port
	if !c.hasLogin() {
		open = c.apiPorts()
	}
	if c.Node.PeerTLS == nil {
		open = append(open, ports.Port{Name: "peer", Addr: c.Node.Peer}, ports.Port{Name: "advertise", Addr: c.Node.Advertise})
	}
	if c.Node.PeerTLS == nil && !ports.IsLoopback(c.Node.Peer) {
		// A node listens on all interfaces if its host name resolves to loopback, as on Debian.
		for _, addr := range c.Node.Join {
			open = append(open, ports.Port{Name: "join", Addr: addr})
		}
		c.Node.Listen = platform.ForLoopback(c.Node.Listen)
	}
	for _, port := range open {
		if port.Addr != "" && ports.LeavesMachine(port.Addr) {
			return &ports.ExposedError{Name: port.Name, Addr: port.Addr}
		}
	}
	return nil
}

// logins returns who can log in besides the users in the state. The caller holds s.mu.
func (s *Server) logins() auth.Config {
	c := &s.config
	return auth.Config{Secret: c.Secret, Anonymous: c.Anonymous || c.Node.AlsoPlain, Password: s.password, Aliases: c.Redis.Aliases, Log: c.Log}
}

// ReplacePassword replaces Config.Password for future logins. It has no effect if either password is empty.
func (s *Server) ReplacePassword(password string) {
	if s.config.Password == "" || password == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.password = password
	if s.current != nil {
		inner.Of(s.current.users).ReplacePassword(password)
	}
}
