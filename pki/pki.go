// Package pki provides the certificates of a cluster: derived from one secret, or read from files.
//
//	secret, err := pki.OpenSecret("cluster.secret", log)
//
//	node.Config{PeerTLS: secret}                            // mutual TLS between nodes
//	respapi.Config{TLS: secret.ServerTLS("db.example.com")} // or httpapi.Config
//	client.Config{TLS: secret.ClientTLS(), Login: secret.Login}
//
// Files are read again for each handshake, so they can be replaced while a program runs. If the new
// contents are invalid, the old contents stay in use and an error is logged.
//
// The package uses the standard library only. Users and their rights are in package auth.
package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"strings"
	"time"
)

// Peers authenticates the nodes of a cluster to each other. It is a *Secret or *Files. Host names
// and addresses are not checked, so nodes can move.
type Peers interface {
	// PeerCertificate returns the certificate of the node with this id. It returns the same pointer
	// until the certificate changes.
	PeerCertificate(id string) (*tls.Certificate, error)
	// VerifyPeer checks the certificate chain of another node, and returns the node id in it. The id is
	// "" if the certificate is valid for any node.
	VerifyPeer(chain []*x509.Certificate) (id string, err error)
}

// nodeURI returns the name of a node in its certificate: quorate://node/ID.
func nodeURI(id string) *url.URL { return &url.URL{Scheme: "quorate", Host: "node", Path: "/" + id} }

// verify checks a chain at a time, and returns the node id in it, if there is one.
func verify(chain []*x509.Certificate, roots *x509.CertPool, at time.Time) (id string, err error) {
	if len(chain) == 0 {
		return "", errors.New("there is no certificate")
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: at}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return "", err
	}
	for _, name := range chain[0].URIs {
		if id, ok := strings.CutPrefix(name.String(), nodeURI("").String()); ok {
			return id, nil
		}
	}
	return "", nil
}
