package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/node"
)

func (p *program) upgradeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Show the progress of an upgrade, or finish it",
		Long: `Show the progress of an upgrade, or finish it.

A cluster's level determines which formats its nodes store and send. Restart the
nodes with the new release, one at a time. Until you run finish, the cluster stays
at its level and any node can be rolled back to the old release.

A rolling upgrade starts from release v0.7.0, at level 4 or 5. That release supports both
levels, so you can roll back to it even after finish.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		p.upgradeSubcommand("status", "Show the level of the cluster, and the level that each member supports", "",
			func(ctx context.Context, nodes *remote.Flags) (node.Status, error) {
				status, err := awaitConditions(ctx, nodes, nil)
				if f := remote.Unfounded(status); err == nil && f != nil {
					return status, f
				}
				return status, err
			}),
		p.upgradeSubcommand("finish", "Raise the cluster to the highest level that its members support", `

Every member, including learners, must run the new release and be reachable. Afterwards,
the old release can no longer start, join, or restore newer backups. The command
succeeds if the cluster is already at that level, so it is safe to repeat.`, finishUpgrade),
		p.upgradeCheckCommand(),
	)
	return cmd
}

// upgradeSubcommand returns a command that prints the status that run returns.
func (p *program) upgradeSubcommand(name, short, more string, run func(context.Context, *remote.Flags) (node.Status, error)) *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   name,
		Short: short,
		Long:  short + "." + more,
		Args:  settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			status, err := run(cmd.Context(), nodes)
			if err != nil {
				return err
			}
			if nodes.Output.Value != screen.Table {
				return failure.OfOutput(json.NewEncoder(p.Out).Encode(status.Upgrade()))
			}
			err = p.printUpgrade(status, p.typedAccess(nodes, cmd.Flags()))
			if silent := status.Upgrade().Silent; err == nil && name == "finish" && len(silent) > 0 {
				_, err = fmt.Fprintf(p.Out, "\n%s may not have recorded the level yet: start only the new release there\n", screen.Escape(strings.Join(silent, ", ")))
			}
			return failure.OfOutput(err)
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

// finishUpgrade asks the nodes to finish the upgrade until one has done so, one refuses, or the time is over.
func finishUpgrade(ctx context.Context, nodes *remote.Flags) (node.Status, error) {
	end := time.Now().Add(nodes.Timeout)
	_, status, err := nodes.ReadStatus(ctx, nodes.Timeout)
	if err != nil {
		return status, err
	}
	if _, f := nodes.Change(ctx, end, "FINISH-UPGRADE"); f != nil {
		if f.MayHaveBeenApplied() {
			f.Message += "; the level may have been raised: run the command again before rolling back any node"
		}
		return status, f
	}
	if _, finished, err := nodes.ReadStatus(ctx, remote.PollTimeout); err == nil && finished.Level > 0 {
		return finished, nil
	}
	// No error: it would say that nothing has happened.
	return node.Status{Cluster: status.Cluster, Level: status.Upgrade().LevelMax}, nil
}

func (p *program) printUpgrade(status node.Status, access string) error {
	fmt.Fprintf(p.Out, "%s\n\n", screen.Escape(p.withOwnNames(status.Upgrade().Summary)))
	table := tabwriter.NewWriter(p.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tLEVEL\tSUPPORTS\tVERSION")
	known := func(level int) string {
		if level == 0 {
			return "-"
		}
		return strconv.Itoa(level)
	}
	for _, m := range sorting.Copy(status.Members, func(a, b node.Member) int { return strings.Compare(a.Name, b.Name) }) {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", screen.Escape(m.Name), known(m.Level), known(m.LevelMax), cmp.Or(m.Version, "-"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return p.printAttention(p.Out, status, access)
}
