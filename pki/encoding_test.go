package pki_test

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/pki"
)

func TestOpenSecret_InAnyEncoding(t *testing.T) {
	second := pki.NewSecret()
	clean, err := open(t, zeros+"\n"+second)
	must(t, err)
	appended := testkit.Encodings(second + "\r\n")["UTF-16LE"] // as by >> in Windows PowerShell
	for name, content := range testkit.Encodings("# für alle\r\n\r\n" + zeros + " \r\n") {
		secret, err := open(t, string(content)+string(appended))
		if err != nil || !bytes.Equal(secret.CA(), clean.CA()) {
			t.Errorf("%s has other secrets, or the error %v", name, err)
		}
	}
}

func TestOpenFiles_InAnyEncoding(t *testing.T) {
	config, _ := testkit.Certificate(t)
	cert := config.Certificates[0].Certificate[0]
	key, err := x509.MarshalPKCS8PrivateKey(config.Certificates[0].PrivateKey)
	must(t, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})) + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	file := filepath.Join(t.TempDir(), "both")
	for name, content := range testkit.Encodings(strings.ReplaceAll(text, "\n", "\r\n")) {
		must(t, os.WriteFile(file, content, 0o600))
		if _, err := pki.OpenFiles(file, file, file, nil); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	must(t, os.WriteFile(file, cert, 0o600))
	if _, err := pki.OpenFiles(file, file, "", nil); err == nil || !strings.Contains(err.Error(), "DER") {
		t.Errorf("a binary certificate: %v", err)
	}
}
