package cli

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/server"
)

// securityFlags is the flags of a node for TLS and logins.
type securityFlags struct {
	secretFile, passwordFile       string
	cert, key                      string
	peerCert, peerKey, peerCA      string
	alsoPlain, anonymous, insecure bool
}

func (f *securityFlags) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	settings.PathVar(flags, &f.secretFile, "secret-file", "file containing the cluster secret; all ports then require TLS and a login")
	settings.PathVar(flags, &f.passwordFile, "resp-password-file", "file containing a password for the default user; both APIs then require a login")
	settings.PathVar(flags, &f.cert, "tls-cert", "certificate for both APIs, from your own PKI")
	settings.PathVar(flags, &f.key, "tls-key", "private key file for --tls-cert")
	settings.PathVar(flags, &f.peerCert, "peer-cert", "certificate for peer connections, from your own PKI")
	settings.PathVar(flags, &f.peerKey, "peer-key", "private key file for --peer-cert")
	settings.PathVar(flags, &f.peerCA, "peer-ca", "CA that signs the certificates of cluster members")
	flags.BoolVar(&f.alsoPlain, "tls-also-plain", false, "also accept plaintext connections from nodes and clients, while migrating to TLS")
	flags.BoolVar(&f.anonymous, "allow-anonymous", false, "with a secret, treat clients that do not log in as the default user")
	flags.BoolVar(&f.insecure, "insecure", false, "allow unauthenticated ports to be reachable from other machines")
}

// apply reads the files that the flags name, and configures a server with them.
func (f *securityFlags) apply(config *server.Config) (err error) {
	log := config.Node.Log
	switch {
	case (f.cert == "") != (f.key == ""):
		return failure.Usage("--tls-cert and --tls-key must be set together")
	case (f.peerCert == "") != (f.peerKey == "") || (f.peerCert == "") != (f.peerCA == ""):
		return failure.Usage("--peer-cert, --peer-key and --peer-ca must be set together")
	case f.alsoPlain && f.secretFile+f.cert+f.peerCert == "":
		return failure.Usage("--tls-also-plain needs --secret-file or certificates")
	}
	config.Anonymous = f.anonymous
	config.Insecure = f.insecure
	config.Node.AlsoPlain = f.alsoPlain
	if config.Password, err = settings.ReadPassword("resp-password-file", f.passwordFile); err != nil {
		return err
	}
	if f.secretFile != "" {
		if config.Secret, err = pki.OpenSecret(f.secretFile, log); err != nil {
			return failure.New("--secret-file: %v", err)
		}
	}
	if f.cert != "" {
		if config.Certificate, err = pki.OpenFiles(f.cert, f.key, "", log); err != nil {
			return failure.New("--tls-cert: %v", err)
		}
	}
	if f.peerCert != "" {
		if config.Node.PeerTLS, err = pki.OpenFiles(f.peerCert, f.peerKey, f.peerCA, log); err != nil {
			return failure.New("--peer-cert: %v", err)
		}
	}
	return nil
}

// hasTLS reports whether the APIs use TLS.
func (f *securityFlags) hasTLS() bool { return f.secretFile != "" || f.cert != "" }

// reloadPassword reads the file with the password again, unless it is a pipe. Package pki does so by
// itself for the secret and the certificates.
func (f *securityFlags) reloadPassword(srv *server.Server, log *slog.Logger) {
	if f.passwordFile == "" || textfile.IsSpecial(f.passwordFile) {
		return
	}
	password, err := settings.ReadPassword("resp-password-file", f.passwordFile)
	if err != nil {
		log.Error("cannot reload the changed file; its old contents stay in use", "file", f.passwordFile, "error", err)
		return
	}
	srv.ReplacePassword(password)
	log.Info("reloaded", "file", f.passwordFile)
}

// typed returns the flags with which a command on this machine logs in to the node.
func (f *securityFlags) typed() (flags string) {
	switch {
	case f.secretFile != "":
		flags = screen.TypedFlag("secret-file", f.secretFile)
	case f.passwordFile != "":
		flags = screen.TypedFlag("password-file", f.passwordFile)
	}
	if f.cert != "" {
		flags += screen.TypedFlag("tls-ca", f.cert) // the node does not know its CA, and the certificate itself will do
	}
	return flags
}
