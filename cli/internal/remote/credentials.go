package remote

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/pki"
)

// Credentials is the flags of a client for TLS and its login. Passwords and secrets are in files, because
// other users of a machine can see command lines.
type Credentials struct {
	secretFile, CA, user, passwordFile string

	// The results of read.
	TLS *tls.Config
	// RedisTLS is tls for the Redis port. With only a secret, it reaches a node on this machine whatever its certificate is.
	RedisTLS *tls.Config
	Secret   *pki.Secret
	Password *settings.PasswordFile // nil without a file
}

func (c *Credentials) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	settings.PathVar(flags, &c.secretFile, "secret-file", "use TLS and log in as root with the secret in this file")
	settings.PathVar(flags, &c.CA, "tls-ca", "use TLS and trust the certificates in this file")
	flags.StringVar(&c.user, "username", "", "user to log in as (default: default)")
	settings.PathVar(flags, &c.passwordFile, "password-file", "file containing the user's password")
}

// read reads the files that the flags name.
func (c *Credentials) read() (err error) {
	if c.TLS, err = readCA(c.CA); err != nil {
		return err
	}
	c.RedisTLS = c.TLS
	if c.secretFile != "" {
		if c.Secret, err = pki.OpenSecret(c.secretFile, slog.New(slog.DiscardHandler)); err != nil {
			return failure.New("--secret-file: %v", err)
		}
		c.TLS = cmp.Or(c.TLS, c.Secret.ClientTLS())
		c.RedisTLS = cmp.Or(c.RedisTLS, inner.Of(c.Secret).LocalClientTLS())
	}
	if c.passwordFile != "" {
		c.Password, err = settings.OpenPasswordFile("password-file", c.passwordFile)
	}
	return err
}

// Login returns the user and password for a new connection.
func (c *Credentials) Login() (user, password string) {
	if c.Secret != nil && c.user == "" && c.Password == nil {
		return c.Secret.Login()
	}
	return c.user, c.Password.Current()
}

// readCA returns the TLS configuration that trusts the certificates in a file, nil if there is
// none.
func readCA(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	content, err := textfile.ReadBytes(file, textfile.PEMBytesMax)
	if err != nil {
		return nil, failure.New("read the certificates of --tls-ca: %v", err)
	}
	text, err := textfile.DecodePEM(content)
	if err != nil {
		return nil, failure.Usage("--tls-ca: %s: %v", file, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, failure.Usage("--tls-ca: %s has no certificate in PEM format", file)
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}
