package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/sys/atomicfile"
	"github.com/quorate/quorate/node"
)

func (p *program) backupCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a cluster, or verify a backup",
		Long: `Write a backup of the entire state of a running cluster to FILE, or to standard output
if FILE is -. The backup includes every write acknowledged before the command started.

A follower sends the backup if one is reachable, and the cluster keeps serving calls.
FILE is created only once the backup is complete and verified. A backup on standard
output is complete only if the exit code is 0.`,
		Example: "  " + p.Name + " backup state.qbk\n  " + p.Name + " backup - | aws s3 cp - s3://backups/state.qbk",
		GroupID: process.GroupClient,
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			const step = "backing up"
			meter := p.ShowProgress(cmd)
			defer meter.Stop()
			meter.Set(step, 0, 0)
			if words[0] == settings.Stdio {
				p.Out = screen.Unescaped(p.Out)
				screen.KeepPrivate(p.Out)
				_, err := fetchBackup(cmd.Context(), nodes, p.MeteredOutput(meter, step))
				return err
			}
			ctx, stop := p.UntilHangup(cmd.Context())
			defer stop()
			var info node.BackupInfo
			err := atomicfile.Write(words[0], func(w io.Writer) (err error) {
				info, err = fetchBackup(ctx, nodes, meter.Writer(step, w))
				return err
			})
			meter.Stop()
			if err != nil {
				return failure.From(err)
			}
			return p.printBackup(nodes.Output.Value, info)
		},
	}
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	output := settings.OneOf(screen.Table, screen.Table, screen.JSON)
	verify := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a backup and describe its contents",
		Long: `Read a whole backup, verify it and describe its contents. Use - for standard input.
Exit code 1 means that the backup is truncated, corrupt or has extra data.`,
		Args: settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.OpenFile(cmd.Context(), words[0])
			if err != nil {
				return failure.New("%v", err)
			}
			defer file.Close()
			meter := p.ShowProgress(cmd)
			info, err := node.VerifyBackup(meter.Reader("verifying", file))
			meter.Stop()
			if err != nil {
				return failure.New("%s: %v", words[0], err)
			}
			return p.printBackup(output.Value, info)
		},
	}
	verify.Flags().VarP(&output, "output", "o", "output format")
	cmd.AddCommand(verify, p.backupListCommand(), p.backupLogCommand(), p.backupRowsCommand(), p.backupOpenCommand())
	return cmd
}

// oneLocation is the cobra.PositionalArgs of a command with the location of regular backups.
func oneLocation(cmd *cobra.Command, words []string) error {
	if len(words) == 0 {
		return settings.Missing(cmd, "LOCATION")
	}
	return settings.OneFile(cmd, words)
}

// printBackup describes a backup.
func (p *program) printBackup(output string, info node.BackupInfo) error {
	if output != screen.Table {
		return failure.OfOutput(json.NewEncoder(p.Out).Encode(info))
	}
	_, err := fmt.Fprintf(p.Out, "made      %s from cluster %s, service %s\nstate     revision %d at log entry %d, %d keys\ncontent   %s\n",
		info.MadeAt.Format(time.RFC3339), info.Cluster, info.Service, info.Revision, info.Index, info.Keys, info.ContentHash)
	return failure.OfOutput(err)
}

// fetchBackup writes a backup of the cluster to w. It asks one member after another until one sends it.
func fetchBackup(ctx context.Context, nodes *remote.Flags, w io.Writer) (info node.BackupInfo, err error) {
	members, err := nodes.AwaitHTTPMembers(ctx)
	if err != nil {
		return info, err
	}
	sorting.Stable(members, func(a, b node.Member) int {
		return cmp.Or(cmp.Compare(remote.Rank(a), remote.Rank(b)), cmp.Compare(a.Lag, b.Lag))
	})
	for _, m := range members {
		var body io.ReadCloser
		if body, err = requestBackup(ctx, nodes, m); err != nil {
			continue
		}
		defer body.Close()
		if info, err = node.VerifyBackup(io.TeeReader(body, w)); err != nil {
			return info, failure.New("the backup from %s could not be completed: %v", m.Name, err)
		}
		return info, nil
	}
	return info, err
}

// requestBackup returns the backup that a member sends. The timeout is for its beginning.
func requestBackup(ctx context.Context, nodes *remote.Flags, m node.Member) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, nodes.MemberURL(m, "/v1/backup"), nil)
	if err != nil {
		return nil, failure.New("%v", err)
	}
	response, err := nodes.SendHTTP(m, request, nodes.Timeout)
	if err != nil {
		return nil, failure.Unavailable(false, "%s did not send a backup: %v", m.Name, err)
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	answer := struct{ Error string }{Error: response.Status}
	_ = json.NewDecoder(response.Body).Decode(&answer)                                             // the status is enough
	if response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusConflict { // a retry would not help
		return nil, failure.New("%s", answer.Error)
	}
	return nil, failure.Unavailable(false, "%s did not send a backup: %s", m.Name, answer.Error)
}
