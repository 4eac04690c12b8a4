package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"time"

	"github.com/quorate/quorate/internal/base/syncmap"
)

// Derived certificates are valid at any time, so that a wrong clock stops neither nodes nor clients. An
// expiry would protect nothing: their keys exist only in a process that also has the secret.
var (
	notBefore = time.Unix(0, 0)
	notAfter  = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) // RFC 5280, 4.1.2.5
)

// derive returns 32 bytes for one purpose (HKDF, RFC 5869).
func derive(secret []byte, purpose string) []byte {
	key, err := hkdf.Key(sha256.New, secret, nil, "quorate 1 "+purpose, 32)
	if err != nil {
		panic(err) // only for other lengths
	}
	return key
}

// authority is a CA that every holder of a secret derives, with the same certificate.
type authority struct {
	key  crypto.Signer
	cert *x509.Certificate
	// issued holds a *tls.Certificate for each node and server of this process.
	issued syncmap.Map
}

// newAuthority derives a CA. Its key is on P-256, because browsers do not accept Ed25519.
func newAuthority(secret []byte, purpose string) (*authority, error) {
	var key *ecdsa.PrivateKey
	for attempt := 0; key == nil; attempt++ { // one number in 2^32 is too large for the curve
		key, _ = ecdsa.ParseRawPrivateKey(elliptic.P256(), derive(secret, fmt.Sprint(purpose, " key ", attempt)))
	}
	template := &x509.Certificate{
		// Clients find a CA by its name, and trust two during a rotation.
		Subject:      pkix.Name{CommonName: fmt.Sprintf("quorate %s %x", purpose, derive(secret, "name")[:4])},
		SubjectKeyId: derive(secret, purpose+" key id")[:20],
		SerialNumber: big.NewInt(1), NotBefore: notBefore, NotAfter: notAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	// Without a source of randomness the signature is deterministic (RFC 6979).
	raw, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(raw)
	return &authority{key: key, cert: cert}, err
}

// issue returns a certificate with the names in template, and the same one when it is asked again.
func (a *authority) issue(template x509.Certificate) (*tls.Certificate, error) {
	names := fmt.Sprint(template.URIs, template.DNSNames, template.IPAddresses)
	if known, ok := a.issued.Load(names); ok {
		return known.(*tls.Certificate), nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.Subject = pkix.Name{CommonName: "quorate node"}
	template.NotBefore, template.NotAfter = notBefore, notAfter
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	raw, err := x509.CreateCertificate(rand.Reader, &template, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	issued, _ := a.issued.LoadOrStore(names, &tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: key})
	return issued.(*tls.Certificate), nil
}
