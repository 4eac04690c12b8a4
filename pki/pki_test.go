package pki_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/pki"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, text string) (*pki.Secret, error) {
	file := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(file, []byte(text), 0o600))
	return pki.OpenSecret(file, nil)
}

const zeros = "qs1-000000000000000000000000000000000000000000000000000000000000000066687aad"

// TestSecret_Golden pins what is derived: all releases must agree, and clients keep their CA.
func TestSecret_Golden(t *testing.T) {
	utf16 := "\xff\xfe" + strings.Join(strings.Split(zeros+"\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{zeros, "\ufeff# ours\r\n\r\n " + zeros + "\r\n", utf16} {
		secret, err := open(t, text)
		must(t, err)
		block, _ := pem.Decode(secret.CA())
		ca, err := x509.ParseCertificate(block.Bytes)
		must(t, err)
		_, password := secret.Login()
		if got := fmt.Sprintf("%s %.8x %.16s", ca.Subject, sha256.Sum256(ca.RawSubjectPublicKeyInfo), password); got != "CN=quorate servers c46f44f4 6cebe07e092d7a4f 34e371205876197a" {
			t.Errorf("derived %s", got)
		}
		if again, _ := open(t, zeros); !bytes.Equal(again.CA(), secret.CA()) {
			t.Error("the CA differs from call to call")
		}
	}
}

func TestOpenSecret_Refuses(t *testing.T) {
	for _, text := range []string{"", "hunter2", zeros[:70], zeros[4:], zeros + "00", strings.Replace(zeros, "00", "01", 1), zeros + "\nhunter2"} {
		if _, err := open(t, text); err == nil || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "qs1-") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := pki.OpenSecret(zeros, nil); err == nil || strings.Contains(err.Error(), zeros) {
		t.Errorf("the secret as a file name: %v", err)
	}
}

func TestSecret_ServerTLS_AtAnyTime(t *testing.T) {
	secret, err := open(t, pki.NewSecret())
	must(t, err)
	pair, err := secret.ServerTLS("db.example.com", "10.0.0.1").GetCertificate(nil)
	must(t, err)
	cert, err := x509.ParseCertificate(pair.Certificate[0])
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(secret.CA())
	for name, year := range map[string]int{"db.example.com": 1970, "10.0.0.1": 2200, "localhost": 2030} {
		_, err := cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: time.Date(year, 1, 1, 0, 0, 1, 0, time.UTC)})
		must(t, err)
	}
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}
	must(t, secret.ClientTLS().VerifyConnection(state))
	if other, _ := open(t, zeros); other.ClientTLS().VerifyConnection(state) == nil {
		t.Error("a client trusts the server of another secret")
	}
}

func TestFiles_Renewed(t *testing.T) {
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	renew := func(lifetime time.Duration) *x509.Certificate {
		public, private, err := ed25519.GenerateKey(rand.Reader)
		must(t, err)
		template := &x509.Certificate{NotAfter: time.Now().Add(lifetime), URIs: []*url.URL{{Scheme: "quorate", Host: "node", Path: "/7"}}}
		raw, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		must(t, err)
		encoded, err := x509.MarshalPKCS8PrivateKey(private)
		must(t, err)
		must(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), 0o600))
		must(t, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), 0o600))
		made, err := x509.ParseCertificate(raw)
		must(t, err)
		return made
	}
	var log testkit.Buffer
	first := renew(time.Hour)
	files, err := pki.OpenFiles(cert, key, cert, slog.New(slog.NewTextHandler(&log, nil)))
	must(t, err)
	check := func(c *x509.Certificate, served, trusted bool) {
		t.Helper()
		pair, err := files.ServerTLS().GetCertificate(nil)
		must(t, err)
		if id, err := files.VerifyPeer([]*x509.Certificate{c}); pair.Leaf.Equal(c) != served || (id == "7" && err == nil) != trusted {
			t.Errorf("served: %v, id %q, %v", pair.Leaf.Equal(c), id, err)
		}
	}
	check(first, true, true)
	second := renew(time.Hour)
	check(first, false, false)
	must(t, os.WriteFile(cert, []byte("half a certificate"), 0o600))
	check(second, true, true)
	must(t, os.Remove(key))
	check(second, true, true)
	if n := strings.Count(log.String(), "cannot reload"); n != 2 { // one for each change
		t.Errorf("logged %d errors: %s", n, &log)
	}
	check(renew(-time.Hour), true, false)
}
