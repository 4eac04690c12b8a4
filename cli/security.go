package cli

import (
	"cmp"
	"crypto/tls"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/platform"
	"github.com/quorate/quorate/pki"
)

// securityFlags is the flags of a node for TLS and logins.
type securityFlags struct {
	secretFile, passwordFile       string
	cert, key                      string
	peerCert, peerKey, peerCA      string
	alsoPlain, anonymous, insecure bool

	// The results of server.secure.
	tls  *tls.Config // of both APIs
	auth auth.Config
	// certificates has those from files, by their use: api or peer.
	certificates map[string]*pki.Files
}

func (f *securityFlags) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.secretFile, "secret-file", "", "file with the secret of the cluster: all ports require TLS and a login")
	flags.StringVar(&f.passwordFile, "resp-password-file", "", "file with a password of the user default; both APIs require a login")
	flags.StringVar(&f.cert, "tls-cert", "", "certificate of both APIs, from a PKI of your own")
	flags.StringVar(&f.key, "tls-key", "", "file with the key of --tls-cert")
	flags.StringVar(&f.peerCert, "peer-cert", "", "certificate for the other nodes, from a PKI of your own")
	flags.StringVar(&f.peerKey, "peer-key", "", "file with the key of --peer-cert")
	flags.StringVar(&f.peerCA, "peer-ca", "", "CA whose certificates make a node a member")
	flags.BoolVar(&f.alsoPlain, "tls-also-plain", false, "during the change to TLS, serve nodes and clients without it too")
	flags.BoolVar(&f.anonymous, "allow-anonymous", false, "with a secret, serve clients without a login as the user default")
	flags.BoolVar(&f.insecure, "insecure", false, "allow ports without a login that other machines can reach")
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(map[string]string{"resp-cert": "tls-cert", "resp-key": "tls-key"}[name], name))
	})
}

// secure reads the files that the flags name, and configures the node with them.
func (s *server) secure() (err error) {
	f, log := &s.security, s.config.Log
	switch {
	case (f.cert == "") != (f.key == ""):
		return usage("--tls-cert and --tls-key must be set together")
	case (f.peerCert == "") != (f.peerKey == "") || (f.peerCert == "") != (f.peerCA == ""):
		return usage("--peer-cert, --peer-key and --peer-ca must be set together")
	case f.alsoPlain && f.secretFile+f.cert+f.peerCert == "":
		return usage("--tls-also-plain needs --secret-file or certificates")
	}
	f.auth = auth.Config{Anonymous: f.anonymous || f.alsoPlain, Aliases: s.program.table.Aliases, Log: log}
	if f.auth.Password, err = readPassword("resp-password-file", f.passwordFile); err != nil {
		return err
	}
	if f.secretFile != "" {
		if f.auth.Secret, err = pki.OpenSecret(f.secretFile, log); err != nil {
			return failed("--secret-file: %v", err)
		}
		s.config.PeerTLS, f.tls = f.auth.Secret, f.auth.Secret.ServerTLS(s.certificateNames()...)
	}
	f.certificates = make(map[string]*pki.Files)
	if f.cert != "" {
		files, err := pki.OpenFiles(f.cert, f.key, "", log)
		if err != nil {
			return failed("--tls-cert: %v", err)
		}
		f.tls, f.certificates["api"] = files.ServerTLS(), files
	}
	if f.peerCert != "" {
		files, err := pki.OpenFiles(f.peerCert, f.peerKey, f.peerCA, log)
		if err != nil {
			return failed("--peer-cert: %v", err)
		}
		s.config.PeerTLS, f.certificates["peer"] = files, files
	}
	if s.config.AlsoPlain = f.alsoPlain; f.alsoPlain {
		log.Warn("the cluster is not private until all nodes run without --tls-also-plain")
	}
	return s.keepPrivate()
}

// reloadPassword reads the file with the password again, unless it is a pipe. Package pki does so by
// itself for the secret and the certificates.
func (f *securityFlags) reloadPassword(users *auth.Users) {
	if info, err := os.Stat(f.passwordFile); f.passwordFile == "" || err == nil && !info.Mode().IsRegular() {
		return
	}
	password, err := readPassword("resp-password-file", f.passwordFile)
	if err != nil {
		f.auth.Log.Error("the changed file cannot be used; its old contents stay in use", "file", f.passwordFile, "error", err)
		return
	}
	f.auth.Password = password
	users.ReplacePassword(password)
	f.auth.Log.Info("reloaded", "file", f.passwordFile)
}

// certificateNames returns the host names and IP addresses at which clients may reach this node.
func (s *server) certificateNames() []string {
	names := slices.DeleteFunc(s.hosts(), isWildcard)
	for i, name := range names {
		if strings.HasPrefix(name, ".") {
			names[i] = "*" + name
		}
	}
	interfaces, _ := net.InterfaceAddrs() // --http-host can name them too
	for _, addr := range interfaces {
		ip, _, _ := strings.Cut(addr.String(), "/")
		names = append(names, ip)
	}
	return names
}

// keepPrivate returns an error if other machines are to reach a port that has no login.
func (s *server) keepPrivate() error {
	if s.security.insecure {
		return nil
	}
	if s.debug != "" && leavesMachine(s.debug) {
		return usage("--debug-addr %s is not on loopback, and has no login: use 127.0.0.1, or add --insecure if a firewall protects the port", s.debug)
	}
	type port struct{ flag, addr string }
	var open []port
	if s.security.auth.Secret == nil && s.security.auth.Password == "" {
		open = append(open, port{"http", s.http}, port{"resp", s.resp.addr})
	}
	if s.config.PeerTLS == nil {
		open = append(open, port{"peer", s.config.Peer}, port{"advertise", s.config.Advertise})
	}
	if s.config.PeerTLS == nil && !isLoopback(s.config.Peer) {
		// A node listens on all interfaces if its host name resolves to loopback, as on Debian.
		for _, addr := range s.config.Join {
			open = append(open, port{"join", addr})
		}
		platform.Of(&s.config).Listen = platform.ListenForLoopback
	}
	for _, p := range open {
		if p.addr != "" && leavesMachine(p.addr) {
			return usage("--%s %s is not on loopback, and other machines could read and destroy all data without a login: "+
				"run `%s secret > cluster.secret`, and start each node with `--secret-file cluster.secret`; or add --insecure if a firewall protects the ports",
				p.flag, p.addr, s.program.name)
		}
	}
	return nil
}

// typed returns the flags with which a command on this machine logs in to the node.
func (f *securityFlags) typed(s shell) (flags string) {
	switch {
	case f.secretFile != "":
		flags = " --secret-file " + s.quote(f.secretFile)
	case f.passwordFile != "":
		flags = " --password-file " + s.quote(f.passwordFile)
	}
	if f.cert != "" {
		flags += " --tls-ca " + s.quote(f.cert) // the node does not know its CA, and the certificate itself will do
	}
	return flags
}
