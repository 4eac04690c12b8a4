package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/node"

	"github.com/quorate/quorate/backup"
)

// drainMax limits how long a node takes to transfer leadership and answer the calls in flight, and
// again to close.
const drainMax = 10 * time.Second

// heapShare is the part of the memory of the container or machine that the Go heap may fill before
// garbage is collected more often. The caches of the state are outside the heap. The variable
// GOMEMLIMIT overrides it.
const heapShare = 0.6

// server is a node and its API servers.
type server struct {
	program *program
	config  node.Config
	http    string
	debug   string // address for profiles
	// httpHosts is names of the HTTP API, besides those in other flags.
	httpHosts []string
	resp      respFlags
	security  securityFlags
	backups   backupFlags
	scheduler *backup.Scheduler // nil without --backup-to
	logs      logFlags
	// endsWithTerminal leaves SIGHUP its default meaning, so that closing the window ends the node.
	endsWithTerminal bool
	// listening is called with the addresses. No request is answered before it returns, so a
	// program that finds the node ready can read what it printed.
	listening func(listening)
}

// listening is the addresses of a server and its data directory. resp may be empty.
type listening struct{ http, resp, peer, dir string }

// addTo adds the flags for the addresses and the data directory. A flag without a default is
// required, except for resp.
func (s *server) addTo(cmd *cobra.Command, defaults node.Config, http, resp string) {
	flags := cmd.Flags()
	flags.StringVar(&s.config.Dir, "data-dir", defaults.Dir, "data directory of this node")
	flags.StringVar(&s.http, "http", http, "address of the HTTP API")
	flags.StringVar(&s.config.Peer, "peer", defaults.Peer, "address for the other nodes; without a host, all interfaces")
	flags.StringVar(&s.config.Advertise, "advertise", "", "address at which the other nodes reach this one (default: --peer)")
	flags.StringVar(&s.config.Name, "name", "", "name of this node, unique in its cluster (default: its address)")
	flags.StringSliceVar(&s.httpHosts, "http-host", nil, "more host names at which clients reach this node, such as that of a proxy")
	flags.StringVar(&s.debug, "debug-addr", "", "address for go tool pprof, such as 127.0.0.1:7303; it has no login")
	s.security.addTo(cmd)
	s.resp.addTo(cmd, resp)
}

// check returns an error for invalid flags.
func (s *server) check() error {
	dir, err := expandDataDir(s.config.Dir)
	if err != nil {
		return err
	}
	s.config.Dir = dir
	for _, flag := range []struct{ name, value string }{{"data-dir", s.config.Dir}, {"http", s.http}, {"peer", s.config.Peer}} {
		if flag.value == "" {
			return usage("--%s is missing; it can also be set with %s", flag.name, s.program.variable(flag.name))
		}
	}
	if err := checkAddress(s.http, defaultHTTP); err != nil {
		return usage("--http: %v", err)
	}
	if err := s.resp.check(); err != nil {
		return err
	}
	if err := checkListen(s.config.Peer); err != nil {
		return usage("--peer: %v", err)
	}
	if s.config.Advertise != "" {
		if err := checkPeer(s.config.Advertise); err != nil {
			return usage("--advertise: %v", err)
		}
	}
	for _, addr := range s.config.Join {
		if err := checkPeer(addr); err != nil {
			return usage("--join: %v", err)
		}
	}
	schedule, err := s.backups.schedule(s.config.Log)
	if err == nil && schedule.Store != nil {
		s.scheduler, err = backup.NewScheduler(schedule)
	}
	if err != nil {
		return err
	}
	return s.secure()
}

// hosts returns the host names in the flags. All of them are of this cluster.
func (s *server) hosts() []string {
	hosts := slices.Clone(s.httpHosts)
	for _, addr := range append([]string{s.config.Advertise, s.config.Peer, s.http, s.resp.addr}, s.config.Join...) {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	return hosts
}

// run serves until ctx ends or the node stops by itself, other than with node.ErrRestart.
func (s *server) run(ctx context.Context) error {
	// Without this, a write to a log whose reader has ended kills the process.
	signal.Ignore(syscall.SIGPIPE)
	hangup := s.program.hangup
	if !s.endsWithTerminal {
		signal.Notify(hangup, syscall.SIGHUP) // never stopped: it would kill a process that is about to exit
	}
	log, err := s.logs.open(s.program.log)
	if err != nil {
		return err
	}
	defer log.close()
	s.config.Log = log.Logger
	if err := s.check(); err != nil {
		return err
	}
	stopDebug, err := serveDebug(s.debug)
	if err != nil {
		return err
	}
	defer stopDebug()
	machine := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)
	if _, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(machine)); err != nil {
		s.config.Log.Debug("the size of the memory is not known", slog.Any("error", err))
	}
	for {
		if restart, err := s.runNode(ctx, log, hangup); !restart || ctx.Err() != nil {
			return err
		}
	}
}

// runNode runs the node once. The ports are open before the node is ready, and early calls wait.
func (s *server) runNode(ctx context.Context, log *nodeLog, hangup <-chan os.Signal) (restart bool, err error) {
	opened, err := s.open()
	if err != nil {
		return false, err
	}
	config := s.config
	config.HTTP, config.RESP = s.reachable(s.http, opened.http), s.reachable(s.resp.addr, opened.resp)
	config.RecoverCommand = s.program.name + " recover --data-dir " + s.program.shell.quote(config.Dir) // of a stopped node
	if config.RESP != "" {
		config.RecoverCommand = s.program.name + " recover" + typedAddrs([]string{config.RESP}) + s.security.typed(s.program.shell)
	}
	if s.scheduler != nil {
		config.Backups = s.scheduler.Status
	}
	n, err := node.Start(s.program.service, config)
	if err != nil {
		opened.close()
		f := failed("%v", err)
		f.exit = exitOfNode(err)
		return errors.Is(err, node.ErrRestart), f
	}
	s.listening(listening{opened.http.Addr().String(), opened.respAddr(), s.config.Peer, absolute(s.config.Dir)})
	users, dashboard := auth.New(n, s.security.auth), s.newDashboard(n, config.RESP)
	running := opened.serve(s.apis(n, users, dashboard, config.RESP))
	tasks, stopTasks := context.WithCancel(ctx)
	var background sync.WaitGroup
	if s.scheduler != nil {
		background.Go(func() { s.scheduler.Run(tasks, n) })
	}
	background.Go(func() { dashboard.Run(tasks) })
	background.Go(func() { notifySystemd(ctx, tasks, n, s.config.Log) })

	for serving := true; serving; {
		select {
		case <-hangup:
			log.rotate()
			s.security.reloadPassword(users)
		case <-ctx.Done():
			s.config.Log.Info("stopping")
			serving = false
		case <-n.Done():
			serving = false
		case <-running.stopped():
			serving = false
		}
	}
	stopTasks()
	err = s.shutdown(ctx, running, n)
	background.Wait()
	return errors.Is(n.Err(), node.ErrRestart), s.failure(n.Err(), cmp.Or(running.wait(), err))
}

// shutdown transfers leadership, answers the calls in flight and closes the node.
func (s *server) shutdown(ctx context.Context, running *servers, n *node.Node) error {
	ctx = context.WithoutCancel(ctx)
	drain, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	// Leadership goes first, so that the other nodes serve while this one drains.
	n.TransferLeadership(drain)
	if err := running.shutdown(drain); err != nil {
		s.config.Log.Warn("some calls were not answered", slog.Any("error", err))
	}
	closing, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	return n.Close(closing)
}

// failure returns the failure of a server that stopped by itself. The node has logged its own
// error.
func (s *server) failure(inside, around error) error {
	if inside == nil && around == nil {
		return nil
	}
	if inside == nil {
		s.config.Log.Error("the node stopped", slog.Any("error", around))
	}
	f := failed("the node stopped: %v", cmp.Or(inside, around))
	f.exit, f.logged = exitOfNode(inside), s.logs.file == ""
	return f
}

// exitOfNode returns the exit code for the error of a node.
func exitOfNode(err error) int {
	if errors.Is(err, node.ErrPermanent) {
		return exitPermanent
	}
	return exitFailure
}

// reachable returns the address at which clients reach a listener that was opened at an address;
// "" if there is none.
func (s *server) reachable(at string, listener net.Listener) string {
	if listener == nil {
		return ""
	}
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	for _, addr := range []string{at, s.config.Advertise, s.config.Peer} {
		if host, _, _ := net.SplitHostPort(addr); !isWildcard(host) {
			return net.JoinHostPort(host, port)
		}
	}
	host, err := os.Hostname()
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// absolute returns the absolute path, or dir if the working directory does not exist.
func absolute(dir string) string {
	if path, err := filepath.Abs(dir); err == nil {
		return path
	}
	return dir
}

// expandDataDir replaces a leading ~, because no shell expands --data-dir=~/data.
func expandDataDir(dir string) (string, error) {
	rest, ok := strings.CutPrefix(filepath.ToSlash(dir), "~/")
	if !ok {
		return dir, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", failed("--data-dir: %v", err)
	}
	return filepath.Join(home, rest), nil
}
