package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"
)

// chainMax bounds the length of a chain, and so the search for it.
const chainMax = 8

// parseCertificates returns the valid certificates in a PEM file.
func parseCertificates(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			all = append(all, cert)
		}
	}
	return all
}

// completeChain extends a chain by its issuers. Like a verifier, it needs only one path, so it prefers a path that ends at a root,
// and then the path that lasts longest.
func completeChain(chain, intermediates, roots []*x509.Certificate) (best []*x509.Certificate, rooted bool) {
	last := chain[len(chain)-1]
	if slices.ContainsFunc(roots, last.Equal) {
		return chain, true
	}
	best = chain
	if len(chain) == chainMax || len(roots) == 0 && bytes.Equal(last.RawIssuer, last.RawSubject) {
		return best, false
	}
	for _, issuer := range slices.Concat(roots, intermediates) {
		if !bytes.Equal(last.RawIssuer, issuer.RawSubject) || slices.ContainsFunc(chain, issuer.Equal) || last.CheckSignatureFrom(issuer) != nil {
			continue
		}
		path, ok := completeChain(append(slices.Clip(chain), issuer), intermediates, roots)
		if len(best) == len(chain) || ok && !rooted || ok == rooted && earliestEnd(path).After(earliestEnd(best)) {
			best, rooted = path, ok
		}
	}
	return best, rooted
}

func earliestEnd(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}
