package node

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/pki"
)

const (
	// certificateNotice is the longest time for which the end of a certificate is announced.
	certificateNotice = 7 * 24 * time.Hour
	// chainLengthMax and subjectCharsMax bound a chain to 5 KiB of JSON. The status of a member must fit 64 KiB.
	chainLengthMax, subjectCharsMax = 8, 80
)

// Certificate describes one certificate in a chain.
type Certificate struct {
	// Subject is its distinguished name, cut to 80 characters.
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// notice returns for how long the end of the certificate is announced. Programs renew a certificate after two thirds or four
// fifths of its lifetime, so only a failed renewal reaches the last sixth.
func (c Certificate) notice() time.Duration {
	return min(c.NotAfter.Sub(c.NotBefore)/6, certificateNotice)
}

// ownCertificates returns Member.Certificates and Member.CertificateChains for this node.
func (n *Node) ownCertificates() (map[string]time.Time, map[string][]Certificate) {
	sources := make(map[string]func() []*x509.Certificate)
	if files, ok := n.config.PeerTLS.(*pki.Files); ok {
		sources["peer"] = files.Chain
	}
	maps.Copy(sources, n.config.CertificateChains)
	expiries, chains := make(map[string]time.Time), make(map[string][]Certificate)
	for use, source := range sources {
		chain := source()
		for i, cert := range chain[:min(len(chain), chainLengthMax)] {
			chains[use] = append(chains[use], Certificate{fmt.Sprintf("%.*s", subjectCharsMax, cert.Subject), cert.NotBefore.UTC(), cert.NotAfter.UTC()})
			if i == 0 || cert.NotAfter.Before(expiries[use]) {
				expiries[use] = cert.NotAfter.UTC()
			}
		}
	}
	for use, expiry := range n.config.Certificates {
		if end := expiry().UTC(); !end.Equal(expiries[use]) { // the chain is not what this function describes
			expiries[use] = end
			delete(chains, use)
		}
	}
	return expiries, chains
}

// certificatesExpiring is a rule of concernRules.
func certificatesExpiring(s *Status, m *Member) (all []Concern) {
	for _, use := range slices.Sorted(maps.Keys(m.Certificates)) {
		chain := m.CertificateChains[use]
		if len(chain) == 0 { // the lifetime is unknown, and counts as long
			chain = []Certificate{{NotAfter: m.Certificates[use]}}
		}
		for i, cert := range chain {
			if s.since(cert.NotAfter) < -cert.notice() {
				continue
			}
			what := fmt.Sprintf("the %s certificate of %s", strings.Replace(use, "api", "API", 1), m.Name)
			next := "Replace the files of the certificate and its key. The node reloads them without a restart."
			if i > 0 {
				what = fmt.Sprintf("the CA certificate %q, which %s needs,", cert.Subject, what)
				next = "Renew that CA certificate, or get a certificate from another CA, and replace the files. The node reloads them without a restart."
			}
			verb := "expires"
			if s.since(cert.NotAfter) > 0 {
				verb = "has expired"
			}
			all = append(all, Concern{Cause: fmt.Sprintf("%s %s at %s", what, verb, toSeconds(cert.NotAfter)), Next: next})
		}
	}
	return all
}
