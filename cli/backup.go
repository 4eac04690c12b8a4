package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/sys/atomicfile"
	"github.com/quorate/quorate/node"
)

func (p *program) backupCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a cluster, or verify a backup",
		Long: `Write a backup of the entire state of a running cluster to FILE, or to standard output
if FILE is -. The backup includes every write acknowledged before the command started.

A follower sends the backup if one is reachable, and the cluster keeps serving calls.
FILE is created only once the backup is complete and verified. A backup on standard
output is complete only if the exit code is 0.`,
		Example: "  " + p.name + " backup state.qbk\n  " + p.name + " backup - | aws s3 cp - s3://backups/state.qbk",
		GroupID: groupClient,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			if err := nodes.check(); err != nil {
				return err
			}
			const step = "backing up"
			meter := p.showProgress(cmd)
			defer meter.Stop()
			meter.Set(step, 0, 0)
			if words[0] == stdio {
				p.out = unescaped(p.out)
				keepPrivate(p.out)
				_, err := fetchBackup(cmd.Context(), nodes, p.meteredOutput(meter, step))
				return err
			}
			ctx, stop := p.untilHangup(cmd.Context())
			defer stop()
			var info node.BackupInfo
			err := atomicfile.Write(words[0], func(w io.Writer) (err error) {
				info, err = fetchBackup(ctx, nodes, meter.Writer(step, w))
				return err
			})
			meter.Stop()
			if err != nil {
				return asFailure(err)
			}
			return p.printBackup(nodes.output.value, info)
		},
	}
	nodes.addTo(cmd)
	nodes.httpFlag(cmd)
	output := oneOf(outputTable, outputTable, outputJSON)
	verify := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a backup and describe its contents",
		Long: `Read a whole backup, verify it and describe its contents. Use - for standard input.
Exit code 1 means that the backup is truncated, corrupt or has extra data.`,
		Args: oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.openFile(cmd.Context(), words[0])
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			meter := p.showProgress(cmd)
			info, err := node.VerifyBackup(meter.Reader("verifying", file))
			meter.Stop()
			if err != nil {
				return failed("%s: %v", words[0], err)
			}
			return p.printBackup(output.value, info)
		},
	}
	verify.Flags().VarP(&output, "output", "o", "output format")
	cmd.AddCommand(verify, p.backupListCommand(), p.backupLogCommand(), p.backupRowsCommand())
	return cmd
}

// oneLocation is the cobra.PositionalArgs of a command with the location of regular backups.
func oneLocation(cmd *cobra.Command, words []string) error {
	if len(words) == 0 {
		return missing(cmd, "LOCATION")
	}
	return oneFile(cmd, words)
}

// printBackup describes a backup.
func (p *program) printBackup(output string, info node.BackupInfo) error {
	if output != outputTable {
		return printed(json.NewEncoder(p.out).Encode(info))
	}
	_, err := fmt.Fprintf(p.out, "made      %s from cluster %s, service %s\nstate     revision %d at log entry %d, %d keys\ncontent   %s\n",
		info.MadeAt.Format(time.RFC3339), info.Cluster, info.Service, info.Revision, info.Index, info.Keys, info.ContentHash)
	return printed(err)
}

// fetchBackup writes a backup of the cluster to w. It asks one member after another until one sends it.
func fetchBackup(ctx context.Context, nodes *clientFlags, w io.Writer) (info node.BackupInfo, err error) {
	members, err := nodes.awaitHTTPMembers(ctx)
	if err != nil {
		return info, err
	}
	slices.SortStableFunc(members, func(a, b node.Member) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Lag, b.Lag))
	})
	for _, m := range members {
		var body io.ReadCloser
		if body, err = requestBackup(ctx, nodes, m); err != nil {
			continue
		}
		defer body.Close()
		if info, err = node.VerifyBackup(io.TeeReader(body, w)); err != nil {
			return info, failed("the backup from %s could not be completed: %v", m.Name, err)
		}
		return info, nil
	}
	return info, err
}

// requestBackup returns the backup that a member sends. The timeout is for its beginning.
func requestBackup(ctx context.Context, nodes *clientFlags, m node.Member) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, nodes.memberURL(m, "/v1/backup"), nil)
	if err != nil {
		return nil, failed("%v", err)
	}
	response, err := nodes.sendHTTP(m, request, nodes.timeout)
	if err != nil {
		return nil, unavailable(false, "%s did not send a backup: %v", m.Name, err)
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	answer := struct{ Error string }{Error: response.Status}
	_ = json.NewDecoder(response.Body).Decode(&answer)                                             // the status is enough
	if response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusConflict { // a retry would not help
		return nil, failed("%s", answer.Error)
	}
	return nil, unavailable(false, "%s did not send a backup: %s", m.Name, answer.Error)
}
