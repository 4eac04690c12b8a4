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

// A file gives the secrets that v0.6.0 reads in it, or is refused. With others, or with fewer, a node would be cut off from
// its cluster without a reason that it could name.
func TestOpenSecret_SameSecretsOrRefused(t *testing.T) {
	second := pki.NewSecret()
	clean, err := open(t, zeros+"\n"+second)
	must(t, err)
	in := func(encoding, text string) string { return string(testkit.Encodings(text)[encoding]) }
	const le, be = "UTF-16LE with BOM", "UTF-16BE with BOM"
	both := "# ours\r\n\r\n" + zeros + " \r\n" + second
	accepted := map[string]string{
		"a comment outside ASCII": "# für alle \ufffd\n" + both,
		"CR":                      strings.ReplaceAll(both, "\n", ""),
		"joined by copy":          "\ufeff" + zeros + "\r\n\ufeff" + second + "\r\n\x1a",
		"joined UTF-16":           in(le, zeros+"\r\n") + in(le, second),
		"UTF-16 after >>":         in(le, zeros+"\r\n") + in(le, second+"\r\n")[2:],
	}
	for name, content := range testkit.Encodings(both) {
		accepted[name] = string(content)
	}
	for name, content := range accepted {
		if secret, err := open(t, content); err != nil || !bytes.Equal(secret.CA(), clean.CA()) {
			t.Errorf("%s has other secrets, or the error %v", name, err)
		}
	}
	refused := map[string]string{
		"a comment in Latin-1":              "# f\xfcr alle\n" + both,
		"a comment outside ASCII in UTF-16": in(le, "# für alle\n"+both),
		"half a surrogate pair":             in(le, "#") + "\x3d\xd8" + in(le, "\n"+both),
		"UTF-16 appended to UTF-8":          zeros + "\n" + in(le, second)[2:],
		"UTF-8 appended to UTF-16":          in(le, zeros+"\r\n") + second + "\r\n",
		"an odd number of bytes appended":   in(le, zeros+"\r\n") + second + "\n",
		"UTF-8 appended to a comment":       in(le, zeros+"\r\n# new") + "\n" + second + "\n",
		"UTF-16BE appended to a comment":    in(le, zeros+"\r\n# new") + in(be, "\n"+second),
	}
	for name, content := range testkit.RefusedEncodings(both) {
		refused[name] = string(content)
	}
	for name, content := range refused {
		if _, err := open(t, content); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%s: %v", name, err)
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
	for name, content := range testkit.RefusedEncodings(text) {
		must(t, os.WriteFile(file, content, 0o600))
		if _, err := pki.OpenFiles(file, file, file, nil); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%s: %v", name, err)
		}
	}
	must(t, os.WriteFile(file, cert, 0o600))
	if _, err := pki.OpenFiles(file, file, "", nil); err == nil || !strings.Contains(err.Error(), "DER") {
		t.Errorf("a binary certificate: %v", err)
	}
}
