package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func (p *program) statusCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of a node and its cluster",
		Long: `Show the status of the first node that responds, and its view of the cluster's members.

Exit code 4 means that no node responds, or that no majority of the voters does.
A leader election alone does not cause it.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			answer, status, err := nodes.ReadStatus(cmd.Context(), nodes.Timeout)
			if err != nil {
				return err
			}
			if status.Tolerance() < 0 { // perhaps members are busy, or restart
				time.Sleep(min(majorityPause, nodes.Timeout))
				if again, later, err := nodes.ReadStatus(cmd.Context(), nodes.Timeout); err == nil {
					answer, status = again, later
				}
			}
			switch nodes.Output.Value {
			case screen.JSON:
				err = printJSON(p.Out, answer)
			case screen.Raw:
				_, err = screen.Unescaped(p.Out).Write(answer)
			default:
				err = p.printStatus(p.Out, status, p.typedAccess(nodes, cmd.Flags()))
			}
			if err == nil && status.Tolerance() < 0 {
				f := failure.Unavailable(false, "%s", monitor.Describe(status))
				f.Logged = nodes.Output.Value == screen.Table // it is the first line
				return f
			}
			return failure.OfOutput(err)
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

// majorityPause is how long status waits before it reports that there is no majority.
const majorityPause = time.Second

// repairsShown is for how long a repair has a line in the status. The JSON has older repairs too.
const repairsShown = 7 * 24 * time.Hour

func (p *program) printStatus(w io.Writer, s node.Status, access string) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	leader := "none"
	if s.Leader != "" {
		leader = screen.Escape(cmp.Or(memberWithID(s, s.Leader).Name, s.Leader)) + " at " + s.LeaderPeer
	} else if s.Cluster != "" && s.Tolerance() < 0 {
		leader = "unknown" // the members that do not answer may have one
	}
	cluster := "none yet"
	if s.Cluster != "" {
		cluster = s.Cluster
	}
	fmt.Fprintf(w, "%s\n\n", screen.Escape(monitor.Describe(s)))
	fmt.Fprintf(w, "node     %s (%s) at %s, %s in term %d\n", screen.Escape(cmp.Or(s.Name, s.Peer)), s.ID, s.Peer, ownRole(s), s.Term)
	fmt.Fprintf(w, "cluster  %s, service %s, leader %s\n", cluster, s.Service, leader)
	entries := fmt.Sprintf("entries %d to %d", s.FirstIndex, s.LastIndex)
	if s.FirstIndex > s.LastIndex {
		entries = "no entries"
	}
	fmt.Fprintf(w, "log      %s, committed %d, applied %d, snapshot at %d\n", entries, s.CommitIndex, s.AppliedIndex, s.SnapshotIndex)
	if s.Cluster != "" {
		fmt.Fprintf(w, "upgrade  %s\n", screen.Escape(p.withOwnNames(s.Upgrade().Summary)))
	}
	if priorities := leaderPriorities(s); priorities != "" {
		fmt.Fprintf(w, "priority %s\n", priorities)
	}
	if s.LeaderReason != "" {
		fmt.Fprintf(w, "election %s\n", screen.Escape(s.LeaderReason))
	}
	if s.Handovers > 0 {
		fmt.Fprintf(w, "handovers of leadership by this node: %d\n", s.Handovers)
	}
	if s.Backups != nil {
		fmt.Fprintf(w, "backups  %s\n", screen.Escape(monitor.DescribeBackups(s.Backups)))
	}
	if checks := monitor.DescribeChecks(s); checks != "" {
		fmt.Fprintf(w, "data     %s\n", checks)
	}
	printLabeled(w, "repair", monitor.DescribeRepairs(s, time.Now().Add(-repairsShown)))
	for _, x := range s.Indexes {
		fmt.Fprintf(w, "%-8s %s of table %s is not ready: %s\n", cmp.Or(x.Kind, "index"), x.Name, x.Table, monitor.DescribeProgress(x.Phase, x.Done, x.Total))
	}
	for _, b := range s.Backfills {
		printLabeled(w, "backfill", monitor.DescribeBackfill(b))
	}
	for _, m := range s.Migrations {
		fmt.Fprintf(w, "table    %s has an unfinished migration: %s\n", m.Table, monitor.DescribeProgress(m.Phase, m.Done, m.Total))
	}
	printLabeled(w, "job", monitor.DescribeJobs(monitor.OtherJobs(s)))
	fmt.Fprintln(w)
	fmt.Fprintln(table, memberHeader+"\tTERM\tAPPLIED\tHASH")
	for _, m := range sorting.Copy(s.Members, monitor.CompareMembers) {
		state := "-\t-\t-"
		if m.Reached {
			state = fmt.Sprintf("%d\t%d\t%s", m.Term, m.AppliedIndex, m.StateHash)
		}
		fmt.Fprintf(table, "%s\t%s\n", memberCells(s, m), state)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return p.printAttention(w, s, access)
}

// memberWithID returns a member, or the zero value.
func memberWithID(s node.Status, id string) node.Member {
	if i := slices.IndexFunc(s.Members, func(m node.Member) bool { return m.ID == id }); i >= 0 {
		return s.Members[i]
	}
	return node.Member{}
}

// ownRole returns the role of the node that has answered, as the table of members has it. It adds what the node is
// doing unless it leads or follows.
func ownRole(s node.Status) string {
	m := memberWithID(s, s.ID)
	switch {
	case m.ID == "" && s.Role == node.Follower:
		return "not a member"
	case m.ID == "":
		return string(s.Role)
	case s.Role == node.Leader || s.Role == node.Follower:
		return monitor.RoleOf(s, m)
	}
	return fmt.Sprintf("%s (%s)", monitor.RoleOf(s, m), s.Role)
}

// printLabeled prints each line after a label.
func printLabeled(w io.Writer, label string, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(w, "%-8s %s\n", label, screen.Escape(line))
	}
}

// leaderPriorities lists the members whose priority as the leader is not the default.
func leaderPriorities(s node.Status) string {
	var list []string
	for _, m := range s.Members {
		if m.LeaderPriority != 0 {
			list = append(list, fmt.Sprintf("%s has %d", screen.Escape(m.Name), m.LeaderPriority))
		}
	}
	return strings.Join(list, ", ")
}

// cannotServe says why a member with NotReady cannot serve.
func cannotServe(m node.Member) string { return screen.Escape(m.Name + " cannot serve: " + m.NotReady) }

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// printJSON writes a JSON object on one line and keeps its numbers as they are.
func printJSON(w io.Writer, object []byte) error {
	var line bytes.Buffer
	if err := json.Compact(&line, object); err != nil {
		return failure.New("the reply is not valid JSON: %v", err)
	}
	line.WriteByte('\n')
	_, err := line.WriteTo(w)
	return err
}
