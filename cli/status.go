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

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func (p *program) statusCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of a node and its cluster",
		Long: `Show the status of the first node that responds, and its view of the cluster's members.

Exit code 4 means that no node responds, or that no majority of the voters does.
A leader election alone does not cause it.`,
		GroupID: groupClient,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.check(); err != nil {
				return err
			}
			answer, status, err := nodes.readStatus(cmd.Context(), nodes.timeout)
			if err != nil {
				return err
			}
			if status.Tolerance() < 0 { // perhaps members are busy, or restart
				time.Sleep(min(majorityPause, nodes.timeout))
				if again, later, err := nodes.readStatus(cmd.Context(), nodes.timeout); err == nil {
					answer, status = again, later
				}
			}
			switch nodes.output.value {
			case outputJSON:
				err = printJSON(p.out, answer)
			case outputRaw:
				_, err = unescaped(p.out).Write(answer)
			default:
				err = p.printStatus(p.out, status, p.typedAccess(nodes, cmd.Flags()))
			}
			if err == nil && status.Tolerance() < 0 {
				f := unavailable(false, "%s", monitor.Describe(status))
				f.logged = nodes.output.value == outputTable // it is the first line
				return f
			}
			return printed(err)
		},
	}
	nodes.addTo(cmd)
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
		leader = escape(cmp.Or(memberWithID(s, s.Leader).Name, s.Leader)) + " at " + s.LeaderPeer
	}
	cluster := "none yet"
	if s.Cluster != "" {
		cluster = s.Cluster
	}
	fmt.Fprintf(w, "%s\n\n", escape(monitor.Describe(s)))
	fmt.Fprintf(w, "node     %s (%s) at %s, %s in term %d\n", escape(cmp.Or(s.Name, s.Peer)), s.ID, s.Peer, ownRole(s), s.Term)
	fmt.Fprintf(w, "cluster  %s, service %s, leader %s\n", cluster, s.Service, leader)
	entries := fmt.Sprintf("entries %d to %d", s.FirstIndex, s.LastIndex)
	if s.FirstIndex > s.LastIndex {
		entries = "no entries"
	}
	fmt.Fprintf(w, "log      %s, committed %d, applied %d, snapshot at %d\n", entries, s.CommitIndex, s.AppliedIndex, s.SnapshotIndex)
	if s.Cluster != "" {
		fmt.Fprintf(w, "upgrade  %s\n", escape(p.withOwnNames(s.Upgrade().Summary)))
	}
	if priorities := leaderPriorities(s); priorities != "" {
		fmt.Fprintf(w, "priority %s\n", priorities)
	}
	if s.LeaderReason != "" {
		fmt.Fprintf(w, "election %s\n", escape(s.LeaderReason))
	}
	if s.Handovers > 0 {
		fmt.Fprintf(w, "handovers of leadership by this node: %d\n", s.Handovers)
	}
	if s.Backups != nil {
		fmt.Fprintf(w, "backups  %s\n", escape(monitor.DescribeBackups(s.Backups)))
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
	for _, m := range slices.SortedFunc(slices.Values(s.Members), monitor.CompareMembers) {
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
		fmt.Fprintf(w, "%-8s %s\n", label, escape(line))
	}
}

// leaderPriorities lists the members whose priority as the leader is not the default.
func leaderPriorities(s node.Status) string {
	var list []string
	for _, m := range s.Members {
		if m.LeaderPriority != 0 {
			list = append(list, fmt.Sprintf("%s has %d", escape(m.Name), m.LeaderPriority))
		}
	}
	return strings.Join(list, ", ")
}

// cannotServe says why a member with NotReady cannot serve.
func cannotServe(m node.Member) string { return escape(m.Name + " cannot serve: " + m.NotReady) }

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
		return failed("the reply is not valid JSON: %v", err)
	}
	line.WriteByte('\n')
	_, err := line.WriteTo(w)
	return err
}
