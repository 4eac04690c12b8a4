package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func (p *program) membersCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	var conditions []string
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List or remove members, set the number of voters, or transfer leadership",
		Long: `List the members of a cluster, as seen by the first node that responds.

The leader and the voters store each write. A learner is catching up, and is promoted
if the cluster has fewer voters than set-voters or init has set. Otherwise it becomes a
standby, which replaces a voter that is lost. An observer (serve --never-vote) has all
data and never votes.

Votes go first to the nodes that their own --join lists, in that order, and then to the
other members by age. A listed node takes its vote back once it has caught up.

With --wait, the command waits for these conditions until the timeout:
  healthy   there is a leader, no vote is about to move, and every member has caught
            up and can serve, apart from observers and stopped standbys
  n4=voter  the member n4 answers, has caught up and is a voter or the leader; also
            =leader, =standby, =learner and =observer`,
		Example: "  " + p.Name + " members --wait healthy --timeout 30s",
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			if err := checkConditions(conditions); err != nil {
				return err
			}
			status, err := awaitConditions(cmd.Context(), nodes, conditions)
			if err != nil {
				return err
			}
			if nodes.Output.Value != screen.Table {
				return failure.OfOutput(json.NewEncoder(p.Out).Encode(memberList{status.Members, status.Voters}))
			}
			return failure.OfOutput(p.printMembers(p.Out, status, p.typedAccess(nodes, cmd.Flags())))
		},
	}
	nodes.AddTo(cmd)
	cmd.Flags().StringSliceVar(&conditions, "wait", nil, "wait for a condition: healthy or NAME=voter")
	cmd.AddCommand(
		p.memberCommand("remove", "REMOVE-MEMBER", "%s was removed", "Remove a member from its cluster", `Remove a member from its cluster. The removed node exits with code 9.

If a new member is catching up, the command first waits for it to become a voter, up to
the timeout. To replace a machine, start the new node and then remove the old node.
The command fails if the remaining members would not have a reachable majority.

A node that joins again with the same name votes only while no other member can, until
you rename it or make it the leader.`),
		p.memberCommand("make-leader", "MAKE-LEADER", "%s is the leader", "Transfer leadership to a member", "Transfer leadership to a voter."),
		p.setVotersCommand(),
	)
	return cmd
}

// memberList is the output as JSON, with fields of the status.
type memberList struct {
	Members []node.Member `json:"members"`
	Voters  int           `json:"voters,omitempty"`
}

// memberCommand returns the command for a change of one member. word is that of the Redis protocol,
// and done what to print about the member in the end.
func (p *program) memberCommand(name, word, done, short, long string) *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   name + " MEMBER",
		Short: short,
		Long:  long + "\n\nMEMBER is a name, an id or a peer address.",
		Args: func(cmd *cobra.Command, words []string) error {
			switch len(words) {
			case 0:
				return settings.Missing(cmd, "MEMBER")
			case 1:
				return nil
			}
			return settings.Unexpected(cmd, words[1])
		},
		RunE: func(cmd *cobra.Command, words []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			name, err := changeMember(cmd.Context(), nodes, word, words[0])
			if err != nil {
				return err
			}
			if nodes.Output.Value == screen.Table {
				_, err = fmt.Fprintf(p.Out, done+"\n", screen.Escape(name))
			}
			return failure.OfOutput(err)
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

// changeMember asks for a change until it is made, is refused, or the time is over. It returns the
// name of the member.
func changeMember(ctx context.Context, nodes *remote.Flags, word, member string) (name string, err error) {
	end := time.Now().Add(nodes.Timeout)
	m, err := awaitMember(ctx, nodes, end, member)
	if err != nil {
		return "", err
	}
	refused, f := nodes.Change(ctx, end, word, m.ID)
	if f == nil {
		// The node that the next command asks may learn of it a moment later.
		for known := time.Now().Add(min(time.Until(end), time.Second)); ; {
			_, current, err := nodes.ReadStatus(ctx, remote.PollTimeout)
			if err != nil || changed(current, word, m.ID) || !remote.Pause(ctx, known) {
				return m.Name, nil
			}
		}
	}
	// A status alone proves no removal, because it also shows one that is not committed. A node refuses the id only
	// once the removal is committed.
	if refused || word == "MAKE-LEADER" {
		if _, current, err := nodes.ReadStatus(ctx, remote.PollTimeout); err == nil && changed(current, word, m.ID) {
			return m.Name, nil // by an attempt whose answer was lost
		}
	}
	if f.MayHaveBeenApplied() {
		f.Hint = "The change may still take effect. It is safe to repeat the command."
	}
	return "", f
}

// awaitMember returns the member with a name, id or peer address. It waits while the status may be incomplete.
func awaitMember(ctx context.Context, nodes *remote.Flags, end time.Time, member string) (node.Member, error) {
	for {
		_, status, err := nodes.ReadStatus(ctx, time.Until(end))
		if err != nil {
			return node.Member{}, err
		}
		if f := remote.Unfounded(status); f != nil {
			return node.Member{}, f
		}
		m, err := findMember(status, member)
		if err == nil {
			return m, checkUnique(status, member)
		}
		// A member that has not answered yet may have the name.
		nameless := slices.ContainsFunc(status.Members, func(m node.Member) bool { return !m.Reached && m.Name == m.Peer })
		undecided := status.Leader == "" && status.CommitIndex < status.LastIndex
		if undecided {
			err = failure.Unavailable(true, "%v; there is no leader, so an earlier removal may not be committed", err)
		}
		if !nameless && !undecided || !remote.Pause(ctx, end) {
			return m, err
		}
	}
}

// checkUnique returns an error if a name or address stands for several members.
func checkUnique(status node.Status, text string) error {
	var ids []string
	for _, m := range status.Members {
		if text == m.Name || text == m.Peer {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) > 1 {
		return failure.New("%.100q matches several members: use one of the ids %s", text, strings.Join(ids, ", "))
	}
	return nil
}

// changed reports whether a change has been made.
func changed(status node.Status, word, id string) bool {
	if word == "MAKE-LEADER" {
		return status.Leader == id
	}
	return status.Leader != "" && !slices.ContainsFunc(status.Members, func(m node.Member) bool { return m.ID == id })
}

// isCalled reports whether text is the name, the id or the peer address of a member.
func isCalled(m node.Member, text string) bool {
	return text == m.Name || text == m.ID || text == m.Peer
}

// findMember returns the member with a name, id or peer address.
func findMember(status node.Status, text string) (node.Member, error) {
	var names []string
	for _, m := range status.Members {
		if isCalled(m, text) {
			return m, nil
		}
		names = append(names, m.Name)
	}
	f := failure.New("there is no member %.100q, only %s", text, strings.Join(names, ", "))
	f.Code, f.Exit = quorate.CodeNotFound, failure.ExitNotFound
	return node.Member{}, f
}

// The roles of members in the output.
const (
	roleLeader   = "leader"
	roleVoter    = "voter"
	roleStandby  = "standby"
	roleLearner  = "learner"
	roleObserver = "observer"
)

// healthy is the condition that all is well.
const healthy = "healthy"

// checkConditions returns an error for an invalid --wait.
func checkConditions(conditions []string) error {
	for _, condition := range conditions {
		_, role, _ := strings.Cut(condition, "=")
		if condition != healthy && !slices.Contains([]string{roleLeader, roleVoter, roleStandby, roleLearner, roleObserver}, role) {
			return failure.Usage("--wait is %.100q: must be healthy, or the name of a member and its role, such as n4=voter", condition)
		}
	}
	return nil
}

// awaitConditions returns the status once it meets all conditions.
func awaitConditions(ctx context.Context, nodes *remote.Flags, conditions []string) (node.Status, error) {
	end := time.Now().Add(nodes.Timeout)
	for {
		timeout := nodes.Timeout
		if len(conditions) > 0 {
			timeout = min(time.Until(end), remote.PollTimeout)
		}
		_, status, err := nodes.ReadStatus(ctx, timeout)
		if err == nil {
			lacking := unmet(status, conditions)
			if lacking == "" {
				return status, nil
			}
			err = failure.Unavailable(false, "%s", lacking)
		}
		if len(conditions) == 0 || !remote.Pause(ctx, end) {
			return status, err
		}
	}
}

// unmet returns why a status does not meet the conditions, or "".
func unmet(status node.Status, conditions []string) string {
	for _, condition := range conditions {
		if condition == healthy {
			if reason := unhealthy(status); reason != "" {
				return reason
			}
			continue
		}
		name, role, _ := strings.Cut(condition, "=")
		if _, err := findMember(status, name); err != nil {
			return err.Error()
		}
		// A node that has lost its disk shares its name with its predecessor, until it has replaced that member.
		for _, m := range status.Members {
			if reason := lacksRole(status, m, name, role); isCalled(m, name) && reason != "" {
				return reason
			}
		}
	}
	return ""
}

// lacksRole returns why a member does not serve in a role, or "". name is what the operator has called it.
func lacksRole(status node.Status, m node.Member, name, role string) string {
	is := monitor.RoleOf(status, m)
	hasRole := is == role || role == roleVoter && is == roleLeader
	switch {
	case !hasRole && m.WasRemoved && is == roleStandby:
		return fmt.Sprintf("%s is not %s, but a standby: it was removed before, so it votes only while no other member can", name, withArticle(role))
	case !hasRole:
		return fmt.Sprintf("%s is not %s yet, but %s", name, withArticle(role), withArticle(is))
	case role == roleLearner:
		return ""
	case !m.Reached:
		return name + " does not answer"
	case m.NotReady != "":
		return cannotServe(m)
	}
	return ""
}

func withArticle(role string) string {
	if role == roleObserver {
		return "an " + role
	}
	return "a " + role
}

// unhealthy returns what is wrong with a cluster, or "".
func unhealthy(status node.Status) string {
	voters := 0
	for _, m := range status.Members {
		if m.Voter {
			voters++
		}
		switch {
		case monitor.IsObserver(m), monitor.IsStoppedStandby(status, m):
		case m.Failure == node.FailureRejected || m.Failure == node.FailureUnresolved:
			return m.Error
		case !m.Reached:
			return m.Name + " does not answer"
		case m.NotReady != "" && status.Leader != "":
			return cannotServe(m)
		case monitor.RoleOf(status, m) == roleLearner:
			return m.Name + " is catching up"
		case m.VoteDue:
			return m.Name + " is about to get a vote"
		}
	}
	if status.Voters > 0 && voters > status.Voters {
		return fmt.Sprintf("%d members still vote, and the number of voters is %d", voters, status.Voters)
	}
	if len(status.Members) == 0 || status.Leader == "" {
		return monitor.Describe(status)
	}
	return ""
}

// memberHeader names the columns with which the tables of members and status begin.
const memberHeader = "NAME\tID\tADDRESS\tROLE\tLAG\tCONTACT"

// memberCells returns the cells under memberHeader.
func memberCells(status node.Status, m node.Member) string {
	lag, contact := strconv.FormatUint(m.Lag, 10), "now"
	if !m.Reached {
		lag, contact = "-", lastContact(m)
	}
	return strings.Join([]string{screen.Escape(m.Name), m.ID, m.Peer, monitor.RoleOf(status, m), lag, contact}, "\t")
}

func (p *program) printMembers(w io.Writer, status node.Status, access string) error {
	fmt.Fprintf(w, "%s\n\n", screen.Escape(monitor.Describe(status)))
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, memberHeader+"\tVERSION")
	if status.Backups != nil {
		fmt.Fprint(table, "\tBACKUP SCHEDULE")
	}
	fmt.Fprintln(table)
	for _, m := range sorting.Copy(status.Members, monitor.CompareMembers) {
		fmt.Fprintf(table, "%s\t%s", memberCells(status, m), cmp.Or(m.Version, "-"))
		if status.Backups != nil {
			fmt.Fprint(table, "\t", yes(m.Backups))
		}
		fmt.Fprintln(table)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if status.Cluster != "" {
		fmt.Fprintln(w)
		if status.Voters > 0 {
			fmt.Fprintf(w, "voters: %s\n", monitor.DescribeVoters(status))
		}
		for _, m := range status.Members {
			if m.WasRemoved {
				fmt.Fprintf(w, "%s was removed before, so it votes only while no other member can\n", screen.Escape(m.Name))
			}
		}
		fmt.Fprintln(w, screen.Escape(p.withOwnNames(status.Upgrade().Summary)))
	}
	if status.Backups != nil {
		fmt.Fprintf(w, "\nbackups  %s\n", screen.Escape(monitor.DescribeBackups(status.Backups)))
	}
	return p.printAttention(w, status, access)
}

// lastContact returns how long ago a member that does not answer did.
func lastContact(m node.Member) string {
	if m.SilentMS == 0 {
		return "unknown"
	}
	return (time.Duration(m.SilentMS) * time.Millisecond).Round(time.Second).String() + " ago"
}
