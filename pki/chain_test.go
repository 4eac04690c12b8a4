package pki_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/pki"
)

var today = time.Now().Truncate(time.Second)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// issue returns a certificate that ends after some days, in PEM format.
func issue(t *testing.T, name, issuer string, days int) string {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: today.AddDate(-1, 0, 0), NotAfter: today.Add(time.Duration(days) * 24 * time.Hour),
		IsCA: name != "leaf", BasicConstraintsValid: true,
	}
	raw, err := x509.CreateCertificate(rand.Reader, template, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, keyOf(name).Public(), keyOf(issuer))
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}))
}

func TestFiles_Chain(t *testing.T) {
	leaf, middle, root := issue(t, "leaf", "middle", 300), issue(t, "middle", "root", 200), issue(t, "root", "root", 100)
	for name, test := range map[string]struct {
		cert, ca string
		want     string
		days     int
	}{
		"the CA ends first":         {leaf + middle, root, "[leaf middle root]", 100},
		"an intermediate":           {leaf + issue(t, "middle", "root", 5), root, "[leaf middle root]", 5},
		"the CA has expired":        {leaf + middle, issue(t, "root", "root", -1), "[leaf middle root]", -1},
		"an old CA in the bundle":   {leaf + middle, issue(t, "old", "old", -1) + root, "[leaf middle root]", 100},
		"a renewed CA":              {leaf + middle, issue(t, "root", "root", 1) + root + issue(t, "root", "root", 2), "[leaf middle root]", 100},
		"a trusted intermediate":    {leaf, root + middle, "[leaf middle]", 200},
		"an untrusted longer chain": {leaf + issue(t, "middle", "other", 900) + middle, root, "[leaf middle root]", 100},
		"an API certificate":        {leaf + middle + issue(t, "old", "old", -1), "", "[leaf middle]", 200},
		"only a leaf":               {leaf, "", "[leaf]", 300},
	} {
		write := func(text string) string {
			if text == "" {
				return ""
			}
			file := filepath.Join(t.TempDir(), "file")
			must(t, os.WriteFile(file, []byte(text), 0o600))
			return file
		}
		key, err := x509.MarshalPKCS8PrivateKey(keyOf("leaf"))
		must(t, err)
		files, err := pki.OpenFiles(write(test.cert), write(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))), write(test.ca), nil)
		must(t, err)
		var names []string
		for _, cert := range files.Chain() {
			names = append(names, cert.Subject.CommonName)
		}
		if left := files.Expiry().Sub(today); fmt.Sprint(names) != test.want || left != time.Duration(test.days)*24*time.Hour {
			t.Errorf("%s: the chain is %v, and ends in %v", name, names, left)
		}
	}
}
