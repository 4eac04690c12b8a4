package pki

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
)

// localProtocol is the ALPN name with which a client asks for the certificate from the secret. No server selects it.
const localProtocol = "quorate-secret"

// LocalServerTLS returns a copy of the configuration of an API server that also accepts clients with LocalClientTLS
// from the same machine. Such a client and the server prove to each other that they have the secret, so neither
// depends on the names, the expiry or the CAs of the certificates in config. All other clients get config.
func (s innerSecret) LocalServerTLS(config *tls.Config) *tls.Config {
	local := s.ServerTLS()
	local.SessionTicketsDisabled = true // no session is resumed under the other configuration
	local.ClientAuth = tls.RequireAnyClientCert
	local.VerifyConnection = func(state tls.ConnectionState) error {
		_, err := verify(state.PeerCertificates, s.file.current(0).peerRoots, notAfter)
		return err
	}
	both := config.Clone()
	both.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case slices.Contains(hello.SupportedProtos, localProtocol) && isLocal(hello.Conn):
			return local, nil
		case config.GetConfigForClient != nil:
			return config.GetConfigForClient(hello)
		}
		return nil, nil
	}
	return both
}

// LocalClientTLS is ClientTLS that also reaches a server with LocalServerTLS on the same machine.
func (s innerSecret) LocalClientTLS() *tls.Config {
	config := s.ClientTLS()
	config.NextProtos = []string{localProtocol}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return s.file.current(0).peers[0].issue(x509.Certificate{}) // without a node id, it is valid for no member
	}
	return config
}

// isLocal reports whether both ends of a connection are on one machine.
func isLocal(conn net.Conn) bool {
	own, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	other, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	ip := net.ParseIP(other)
	return ip != nil && (ip.IsLoopback() || other == own)
}
