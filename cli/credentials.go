package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/pki"
)

// credentials is the flags of a client for TLS and its login. Passwords and secrets are in files, because
// other users of a machine can see command lines.
type credentials struct {
	secretFile, ca, user, passwordFile string

	// The results of read.
	tls *tls.Config
	// redisTLS is tls for the Redis port. With only a secret, it reaches a node on this machine whatever its certificate is.
	redisTLS *tls.Config
	secret   *pki.Secret
	password *passwordFile // nil without a file
}

func (c *credentials) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	pathVar(flags, &c.secretFile, "secret-file", "use TLS and log in as root with the secret in this file")
	pathVar(flags, &c.ca, "tls-ca", "use TLS and trust the certificates in this file")
	flags.StringVar(&c.user, "username", "", "user to log in as (default: default)")
	pathVar(flags, &c.passwordFile, "password-file", "file containing the user's password")
}

// read reads the files that the flags name.
func (c *credentials) read() (err error) {
	if c.tls, err = readCA(c.ca); err != nil {
		return err
	}
	c.redisTLS = c.tls
	if c.secretFile != "" {
		if c.secret, err = pki.OpenSecret(c.secretFile, slog.New(slog.DiscardHandler)); err != nil {
			return failed("--secret-file: %v", err)
		}
		c.tls = cmp.Or(c.tls, c.secret.ClientTLS())
		c.redisTLS = cmp.Or(c.redisTLS, inner.Of(c.secret).LocalClientTLS())
	}
	if c.passwordFile != "" {
		c.password, err = openPasswordFile("password-file", c.passwordFile)
	}
	return err
}

// login returns the user and password for a new connection.
func (c *credentials) login() (user, password string) {
	if c.secret != nil && c.user == "" && c.password == nil {
		return c.secret.Login()
	}
	return c.user, c.password.current()
}

// readCA returns the TLS configuration that trusts the certificates in a file, nil if there is
// none.
func readCA(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	content, err := textfile.ReadBytes(file, textfile.PEMBytesMax)
	if err != nil {
		return nil, failed("read the certificates of --tls-ca: %v", err)
	}
	text, err := textfile.DecodePEM(content)
	if err != nil {
		return nil, usage("--tls-ca: %s: %v", file, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, usage("--tls-ca: %s has no certificate in PEM format", file)
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}
