package cli

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/pki"
)

func (p *program) secretCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "secret",
		Short: "Generate a new cluster secret",
		Long: `Print a new cluster secret. When each node is given the same file with --secret-file, all
ports require TLS and a login. The secret grants all rights, so create users for applications.

To rotate a secret without a restart, complete each step on all nodes before the next step:
add the new line at the end of the file, move it to the top, then delete the old line.`,
		Example: "  " + p.Name + " secret > cluster.secret",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE:    func(*cobra.Command, []string) error { return printSecret(p.Out, pki.NewSecret()) },
	}
}

// printSecret prints a line. If that begins a file, only its owner can read it.
func printSecret(w io.Writer, line string) error {
	screen.KeepPrivateIfNew(w)
	_, err := fmt.Fprintln(w, line)
	return failure.OfOutput(err)
}

func (p *program) caCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:     "ca",
		Short:   "Print the CA certificate that clients must trust",
		Long:    "Print the CA certificate that clients must trust, one for each line of the secret.\nThe certificate is public. No running node is needed.",
		Example: "  " + p.Name + " ca --secret-file cluster.secret > ca.crt",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(*cobra.Command, []string) error {
			if file == "" {
				return failure.Usage("--secret-file is missing")
			}
			secret, err := pki.OpenSecret(file, slog.New(slog.DiscardHandler))
			if err != nil {
				return failure.New("--secret-file: %v", err)
			}
			_, err = p.Out.Write(secret.CA())
			return failure.OfOutput(err)
		},
	}
	settings.PathVar(cmd.Flags(), &file, "secret-file", "file containing the cluster secret")
	return cmd
}
