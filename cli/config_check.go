package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/server"
)

// checkStart returns the failure with which run would end, as far as that shows while another node has the ports
// and the data directory.
func (s *serverFlags) checkStart() error {
	s.config.Log = slog.New(slog.DiscardHandler)
	config, err := s.serverConfig()
	if err != nil {
		return failure.Usage("%v", err)
	}
	if _, err := server.New(s.program.Service, config); err != nil {
		return failure.Usage("%s", s.failure(err).Message)
	}
	if !isOnDisk(s.restore) {
		config.Node.Restore = nil // a pipe can be read only once, and only the node may have the keys for S3
	}
	if err := config.Node.CheckDir(s.program.Service); err != nil {
		return failure.Usage("%v", err)
	}
	if err := checkLogFile(s.logs.File); err != nil {
		return failure.Usage("--log-file: %v", err)
	}
	for _, port := range s.ports() {
		if err := checkLocal(port.Addr); err != nil {
			return failure.Usage("--%s %s: this machine cannot listen on that host: %v", port.Name, port.Addr, err)
		}
	}
	return nil
}

// isOnDisk reports whether a location is a regular file or a directory, or would be one.
func isOnDisk(location string) bool {
	if location == settings.Stdio || strings.HasPrefix(location, process.S3Scheme) {
		return false
	}
	info, err := os.Stat(location)
	return err != nil || info.IsDir() || info.Mode().IsRegular()
}

// checkLogFile returns an error for a path at which no file can be. It creates none, and leaves rights to the node,
// which may run as another user.
func checkLogFile(path string) error {
	if path == "" {
		return nil
	}
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(path))
	} else if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory", path)
	}
	if errors.Is(err, os.ErrPermission) {
		return nil
	}
	return err
}

// checkLocal returns an error if the host of an address is not this machine. It tries a free port.
func checkLocal(addr string) error {
	host, _, _ := net.SplitHostPort(addr)
	if ports.IsWildcard(host) { // that port would be open to other machines
		return nil
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the port
	}
	return listener.Close()
}

func (p *program) configCommand() *cobra.Command {
	var check *cobra.Command
	check = p.serveWith(func(s *serverFlags, _ context.Context) error {
		for _, variable := range p.MisspelledVariables() {
			fmt.Fprintln(p.Log, "warning: an environment variable is not a setting of the node:", screen.Escape(variable))
		}
		if err := s.checkStart(); err != nil {
			return err
		}
		return failure.OfOutput(p.PrintSettings(p.Out, check.Flags()))
	})
	check.Use, check.GroupID = "check", ""
	check.Short = "Check the settings of serve without starting a node"
	check.Long = `Check the settings of serve without starting a node. The command accepts the same file,
environment variables and flags, and reads the secret and the certificates. It does not
open the node's ports or change its data directory, so the node may be running. Run it on
the node's machine, because it checks local addresses and directories.

It prints the given settings as a configuration file, with the source of each setting.
Like serve, it warns of an environment variable that looks like a misspelled setting.`
	check.Example = "  " + p.Name + " config check --config " + p.dirName() + ".yaml"
	cmd := &cobra.Command{
		Use:     "config",
		Short:   "Check a configuration file",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE:    func(cmd *cobra.Command, _ []string) error { return settings.Missing(cmd, "check") },
	}
	cmd.AddCommand(check)
	return cmd
}
