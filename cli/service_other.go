//go:build !windows

package cli

import (
	"context"

	"github.com/quorate/quorate/cli/internal/failure"
)

func onlyOnWindows() error {
	return failure.Usage("this command is for the service manager of Windows; here, let systemd or launchd run serve")
}

func (windowsService) install(*program, []string) error          { return onlyOnWindows() }
func (windowsService) uninstall(context.Context, *program) error { return onlyOnWindows() }
func (windowsService) run(*program, []string) error              { return onlyOnWindows() }

// shareWithService does nothing: only Windows has services that install has recorded.
func (*program) shareWithService(string) {}
