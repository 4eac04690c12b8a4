package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"os"
	"strings"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/pki"
)

// credentials is the flags of a client for TLS and its login. Passwords and secrets are in files, because
// other users of a machine can see command lines.
type credentials struct {
	secretFile, ca, user, passwordFile string

	// The results of read.
	tls      *tls.Config
	secret   *pki.Secret
	password string
}

func (c *credentials) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&c.secretFile, "secret-file", "", "use TLS and log in as root with the secret in this file")
	flags.StringVar(&c.ca, "tls-ca", "", "use TLS and trust the certificates in this file")
	flags.StringVar(&c.user, "username", "", "user to log in as (default: default)")
	flags.StringVar(&c.passwordFile, "password-file", "", "file with the password of the user")
}

// read reads the files that the flags name.
func (c *credentials) read() (err error) {
	if c.tls, err = readCA(c.ca); err != nil {
		return err
	}
	if c.secretFile != "" {
		if c.secret, err = pki.OpenSecret(c.secretFile, nil); err != nil {
			return failed("--secret-file: %v", err)
		}
		c.tls = cmp.Or(c.tls, c.secret.ClientTLS())
	}
	c.password, err = readPassword("password-file", c.passwordFile)
	return err
}

// login returns the user and password for a new connection.
func (c *credentials) login() (user, password string) {
	if c.secret != nil && c.user+c.password == "" {
		return c.secret.Login()
	}
	return c.user, c.password
}

// readPassword returns the password in the file that a flag names, empty if there is none.
func readPassword(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	content, err := readText(file)
	if err != nil {
		return "", failed("read the password of --%s: %v", flag, err)
	}
	// Editors add a newline.
	password := strings.TrimRight(content, "\r\n")
	if password == "" {
		return "", usage("--%s: %s is empty", flag, file)
	}
	return password, nil
}

// readCA returns the TLS configuration that trusts the certificates in a file, nil if there is
// none.
func readCA(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	content, err := readText(file)
	if err != nil {
		return nil, failed("read the certificates of --tls-ca: %v", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(content)) {
		return nil, usage("--tls-ca: %s has no certificate in PEM format", file)
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}

// readText returns the text in a file. Windows PowerShell redirects output as UTF-16, and editors add
// a byte order mark.
func readText(file string) (string, error) {
	content, err := os.ReadFile(file)
	wide, ok := bytes.CutPrefix(content, []byte("\xff\xfe"))
	if !ok || len(wide)%2 != 0 {
		return strings.TrimPrefix(string(content), "\ufeff"), err
	}
	units := make([]uint16, len(wide)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(wide[2*i:])
	}
	return string(utf16.Decode(units)), err
}
