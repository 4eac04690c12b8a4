package cli

import (
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/node"
)

func (p *program) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Long:  "Print the version of this program, its commit, and the versions of the formats that it stores and sends.",
		Args:  settings.NoWords,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(p.Out, "%s %s\ncommit   %s\nformats  %s\n", filepath.Base(p.Name), p.build(), commit(), formats())
			return failure.OfOutput(err)
		},
	}
}

// build returns the program's version and platform.
func (p *program) build() string {
	return fmt.Sprintf("%s %s %s/%s", p.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// commit returns the commit of the program, or unknown.
func commit() string {
	if stamped("vcs.revision") == "" {
		return "unknown"
	}
	text := stamped("vcs.revision") + " of " + stamped("vcs.time")
	if stamped("vcs.modified") == "true" {
		text += ", with uncommitted changes"
	}
	return text
}

// stamped returns a setting that the go command has stamped into the program, or "".
func stamped(key string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			if setting.Key == key {
				return setting.Value
			}
		}
	}
	return ""
}

// formats returns node.Formats in one line.
func formats() string {
	var pairs []string
	versions := node.Formats()
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		pairs = append(pairs, fmt.Sprintf("%s=%d", name, versions[name]))
	}
	return strings.Join(pairs, " ")
}
