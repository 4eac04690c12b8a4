package cli

import (
	"context"
	"errors"
	"log/slog"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/crosssite"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
	"github.com/quorate/quorate/web"
)

// serverFlags is the flags of serve and dev, which configure a server.Server.
type serverFlags struct {
	program *program
	config  node.Config
	http    string
	debug   string // address for profiles
	restore string // location of the backup for a new cluster
	// httpHosts is names of the HTTP API, besides those in other flags.
	httpHosts []string
	// origins is server.Config.TrustedOrigins.
	origins []string
	resp    respFlags
	// listeners is the listeners of the program, with the addresses in their flags.
	listeners []server.Listener
	security  securityFlags
	backups   backupFlags
	logs      settings.LogFlags
	// MisspelledVariables is logged at the start.
	misspelledVariables []string
	// endsWithTerminal leaves SIGHUP its default meaning, so that closing the window ends the node.
	endsWithTerminal bool
	// listening is called with the addresses of the open ports, by name. No request is answered before it returns, so a
	// program that finds the node ready can read what it printed.
	listening func(addrs map[string]string)
}

// AddTo adds the flags for the addresses and the data directory. A flag without a default is
// required, except for resp.
func (s *serverFlags) addTo(cmd *cobra.Command, defaults node.Config, http, resp string) {
	cmd.Annotations = map[string]string{settings.NodeMark: ""}
	s.config.Dir = defaults.Dir
	settings.PathVar(cmd.Flags(), &s.config.Dir, "data-dir", "data directory of this node")
	s.addPortsTo(cmd, defaults.Peer, http, resp)
}

// addPortsTo adds the flags of addTo but the data directory. Without the mark of a node, the variables of serve do not set them.
func (s *serverFlags) addPortsTo(cmd *cobra.Command, peer, http, resp string) {
	flags := cmd.Flags()
	flags.StringVar(&s.http, "http", http, "address of the HTTP API")
	flags.StringVar(&s.config.Peer, "peer", peer, "address for the other nodes; without a host, all interfaces")
	flags.StringVar(&s.config.Advertise, "advertise", "", "address at which the other nodes reach this one (default: --peer)")
	flags.StringVar(&s.config.Name, "name", "", "name of this node, unique in its cluster (default: its address)")
	flags.StringSliceVar(&s.httpHosts, "http-host", nil, "more host names at which clients reach this node, such as the name of a proxy")
	flags.StringSliceVar(&s.origins, "trusted-origin", nil, "other origins whose pages may write to the program's own web application, such as https://app.example.com")
	flags.StringVar(&s.debug, "debug-addr", "", "address for go tool pprof, such as 127.0.0.1:7303; it has no login")
	sizeLimitVar(flags, &s.config.ArgsBytesMax)
	s.security.addTo(cmd)
	s.resp.addTo(cmd, resp)
	s.listeners = slices.Clone(s.program.listeners)
	for i, l := range s.listeners {
		flags.StringVar(&s.listeners[i].Addr, l.Name, l.Addr, "address of the "+l.Name+" port; empty for none")
	}
	for _, own := range s.program.ownFlags {
		f := pflag.PFlagFromGoFlag(own)
		f.Shorthand = "" // pflag gives one to a name of one letter, and panics if that is taken
		flags.AddFlag(f)
	}
}

// check returns an error for missing flags and invalid addresses.
func (s *serverFlags) check() (err error) {
	for _, flag := range []struct{ name, value string }{{"data-dir", s.config.Dir}, {"http", s.http}, {"peer", s.config.Peer}} {
		if flag.value == "" {
			return failure.Usage("--%s is missing; it can also be set with %s", flag.name, s.program.Variable(flag.name))
		}
	}
	if err := settings.CheckAddress(s.http, settings.DefaultHTTP); err != nil {
		return failure.Usage("--http: %v", err)
	}
	if err := s.resp.check(); err != nil {
		return err
	}
	for _, l := range s.listeners {
		if err := settings.CheckAddress(l.Addr, "127.0.0.1:7310"); l.Addr != "" && err != nil {
			return failure.Usage("--%s: %v", l.Name, err)
		}
	}
	if err := settings.CheckListen(s.config.Peer); err != nil {
		return failure.Usage("--peer: %v", err)
	}
	if s.config.Advertise != "" {
		if err := settings.CheckPeer(s.config.Advertise); err != nil {
			return failure.Usage("--advertise: %v", err)
		}
	}
	for _, addr := range s.config.Join {
		if err := settings.CheckPeer(addr); err != nil {
			return failure.Usage("--join: %v", err)
		}
	}
	s.httpHosts = slices.DeleteFunc(s.httpHosts, func(text string) bool { return text == "" })
	for i, text := range s.httpHosts {
		if s.httpHosts[i], err = settings.HostName(text); err != nil {
			return failure.Usage("--http-host: %v", err)
		}
	}
	s.origins = slices.DeleteFunc(s.origins, func(text string) bool { return text == "" })
	for i, text := range s.origins {
		if s.origins[i], err = crosssite.ParseOrigin(text); err != nil {
			return failure.Usage("--trusted-origin: %v", err)
		}
	}
	return settings.CheckPorts(s.ports())
}

// ports returns the addresses at which the node listens, by the names of their flags.
func (s *serverFlags) ports() []ports.Port {
	all := []ports.Port{{Name: "http", Addr: s.http}, {Name: "resp", Addr: s.resp.addr}, {Name: "peer", Addr: s.config.Peer}, {Name: "debug-addr", Addr: s.debug}}
	shared := slices.IndexFunc(s.listeners, func(l server.Listener) bool { return l.Addr == s.config.Peer })
	for i, l := range s.listeners {
		if i != shared { // one listener may share the peer port
			all = append(all, ports.Port{Name: l.Name, Addr: l.Addr})
		}
	}
	return slices.DeleteFunc(all, func(port ports.Port) bool { return port.Addr == "" })
}

// serverConfig checks the flags, reads the files that they name, and returns the configuration of the server.
func (s *serverFlags) serverConfig() (config server.Config, err error) {
	if err := s.check(); err != nil {
		return config, err
	}
	p := s.program
	config = server.Config{
		Node: s.config, HTTP: s.http, Hosts: s.httpHosts, TrustedOrigins: s.origins,
		RESP: s.resp.addr, Redis: p.table, RESPMaxClients: int(s.resp.maxClients),
		Tasks: p.tasks, Listeners: s.listeners, Wrap: p.wrap,
		CommandLine: func(resp string) *web.CommandLine {
			return p.commandLine(p.TypedAddrs(resp) + s.security.typed())
		},
	}
	// Without a Redis port, only a stopped node can be recovered.
	config.Node.RecoverCommand = p.Typed() + " recover" + screen.TypedFlag("data-dir", screen.Absolute(s.config.Dir))
	config.Node.InitCommand = s.initAtPeerPort()
	if config.Backups, err = s.backups.schedule(p, s.config.Log); err != nil {
		return config, err
	}
	if err := s.security.apply(&config); err != nil {
		return config, err
	}
	if s.debug != "" && !config.Insecure && ports.LeavesMachine(s.debug) {
		return config, failure.Usage("--debug-addr %s is not on loopback, and has no login: use 127.0.0.1, or add --insecure if a firewall protects the port", s.debug)
	}
	return config, nil
}

// run serves until ctx ends or the node stops by itself, other than with node.ErrRestart.
func (s *serverFlags) run(ctx context.Context) (err error) {
	// Without this, a write to a log whose reader has ended kills the process.
	signal.Ignore(syscall.SIGPIPE)
	hangup := s.program.hangup
	if !s.endsWithTerminal {
		signal.Notify(hangup, syscall.SIGHUP) // never stopped: it would kill a process that is about to exit
	}
	log, err := s.logs.Open(s.program.Log)
	if err != nil {
		return err
	}
	defer func() {
		log.Last = s.lastLine(err)
		log.Close()
	}()
	if s.program.OwnsSignals { // under Run, the default logger belongs to the calling program too
		defer log.MakeDefault()()
	}
	s.config.Log = log.Logger
	for _, variable := range s.misspelledVariables {
		log.Warn("an environment variable is not a setting of the node", "variable", variable)
	}
	config, err := s.serverConfig()
	if err != nil {
		return err
	}
	config.LogLevel = &log.Level
	var background sync.WaitGroup
	defer background.Wait()
	config.OnStart = func(n *node.Node, addrs map[string]string) {
		s.listening(addrs)
		background.Go(func() { notifySystemd(ctx, n, log.Logger) })
	}
	config.OnRestart = notifyRestart
	srv, err := server.New(s.program.Service, config)
	if err != nil {
		return s.failure(err)
	}
	stopDebug, err := serveDebug(s.debug, s.httpHosts...)
	if err != nil {
		return err
	}
	defer stopDebug()
	limitMemory(log.Logger)
	ended := make(chan error)
	go func() { ended <- srv.Run(ctx) }()
	for {
		select {
		case <-hangup:
			log.Rotate()
			s.security.reloadPassword(srv, log.Logger)
		case err := <-ended:
			if err != nil {
				return s.failure(err)
			}
			return nil
		}
	}
}

// lastLine returns the function that logs why run returns err; nil if the program prints err after the log.
func (s *serverFlags) lastLine(err error) func(*slog.Logger) {
	if err == nil {
		return func(log *slog.Logger) { log.Info("stopped", "reason", "the process was asked to stop") }
	}
	if f, ok := errors.AsType[*failure.Error](err); s.logs.File == "" && (!ok || !f.Logged) {
		return nil
	}
	return func(log *slog.Logger) { log.Error("stopped", "error", err) }
}

// failure returns the failure for an error of package server.
func (s *serverFlags) failure(err error) *failure.Error {
	if f := s.portFailure(err); f != nil {
		return f
	}
	f := failure.New("%v", err)
	f.Exit = exitOfNode(err)
	f.Logged = errors.Is(err, server.ErrStopped) && s.logs.File == ""
	return f
}

// exitOfNode returns the exit code for the error of a node.
func exitOfNode(err error) int {
	if errors.Is(err, node.ErrPermanent) {
		return failure.ExitPermanent
	}
	return failure.ExitFailure
}

// portFailure returns the failure for an error about a port, which names its flag; nil for other errors.
func (s *serverFlags) portFailure(err error) *failure.Error {
	if e, ok := errors.AsType[*ports.ExposedError](err); ok {
		if e.Own {
			return failure.Usage("--%s %s is not on loopback, and that port has no login, even with a secret or a password: "+
				"use 127.0.0.1, or add --insecure if a firewall protects the port", e.Name, e.Addr)
		}
		return failure.Usage("--%s %s is not on loopback, and other machines could read and destroy all data without a login: "+
			"run `%s secret > cluster.secret`, and start each node with `--secret-file cluster.secret`; or add --insecure if a firewall protects the ports",
			e.Name, e.Addr, s.program.Name)
	}
	return settings.ListenFailure(err, "--http, --resp, --peer and --data-dir")
}
