package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/text/shellword"
	"github.com/quorate/quorate/node"
)

func (p *program) recoverCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	var lost []string
	var dir string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster after permanent loss of quorum",
		Long: `Recover a cluster that has permanently lost the majority of its voters.

The command queries the surviving members, and prints which of them has the newest log,
which writes may be lost, and which running nodes it would stop. With --yes, that member
continues as a new cluster. The other survivors join it automatically, as do new nodes.

If you can, restart the lost nodes instead: that loses no data. A member that was only
cut off by a network failure stops as soon as it reaches the new cluster, and any
writes that it acknowledged in the meantime are lost.

With --data-dir, the command prepares a stopped node. When restarted, that node
continues from its own log, unless it reaches a leader, or a member with a newer log.
Never rehearse on a copy of a directory: its recovery stops the original cluster.`,
		Example: "  " + p.Name + " recover --lost n2 --lost n3 --yes",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			if dir != "" && (len(lost) > 0 || isOnCommandLine(cmd.Flags(), "addr")) {
				// The directory may come from its variable, and would turn a recovery of the running nodes into one of this node.
				return failure.Usage("--addr and --lost are for running nodes, and --data-dir or %s names a stopped one: leave one of them out", p.Variable("data-dir"))
			}
			again := ""
			var found node.Recovery
			var err error
			if dir != "" {
				again = screen.TypedFlag("data-dir", dir)
				if found, err = node.RecoverDirectory(p.Service, dir, yes); err != nil {
					err = failure.New("%v", err)
				}
			} else {
				found, err = askRecovery(cmd.Context(), nodes, yes, lost)
				again = p.TypedAddrs(nodes.Addrs...) + p.typedLogin(cmd.Flags()) + screen.TypedFlag("lost", lostList(found)...)
			}
			if err != nil {
				return err
			}
			if nodes.Output.Value != screen.Table {
				return failure.OfOutput(json.NewEncoder(p.Out).Encode(found))
			}
			if err := printRecovery(p.Out, found, dir != ""); err != nil {
				return failure.OfOutput(err)
			}
			switch {
			case !yes && dir != "" && (len(found.Members) == 1 || damageOf(found) != ""):
				_, err = fmt.Fprintf(p.Out, "\nNothing was changed. To continue from there:\n\n  %s recover%s --yes\n", p.Typed(), again)
			case !yes:
				_, err = fmt.Fprintf(p.Out, "\nNothing was changed. If the lost members cannot come back:\n\n  %s recover%s --yes\n", p.Typed(), again)
			case dir != "":
				_, err = fmt.Fprintln(p.Out, "\nStart the node now: it continues as a new cluster, unless it reaches a leader of the old one.")
			default:
				_, err = fmt.Fprintf(p.Out, "\nThe cluster is recovered, and %s leads.\n", screen.Escape(found.Newest))
			}
			return failure.OfOutput(err)
		},
	}
	nodes.AddTo(cmd)
	cmd.Flags().StringSliceVar(&lost, "lost", nil, "names, ids or peer addresses of the lost members (default: all unreachable members)")
	settings.PathVar(cmd.Flags(), &dir, "data-dir", "data directory of a stopped node, instead of --addr")
	cmd.Flags().BoolVar(&yes, "yes", false, "perform the recovery (default: dry run)")
	return cmd
}

// isOnCommandLine reports whether a flag was typed, and not set by its variable.
func isOnCommandLine(flags *pflag.FlagSet, name string) (typed bool) {
	flags.Visit(func(f *pflag.Flag) { typed = typed || f.Name == name })
	return typed
}

// typedLogin returns the other flags on the command line that are needed to reach the nodes, as they have to be typed again.
func (p *program) typedLogin(flags *pflag.FlagSet) (typed string) {
	flags.Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"addr", "lost", "data-dir", "yes", "output"}, f.Name) {
			typed += screen.TypedFlag(f.Name, f.Value.String())
		}
	})
	return typed
}

// lostList returns the values of --lost that confirm what was found. It has the id of a member whose name cannot be pasted.
func lostList(found node.Recovery) (members []string) {
	for _, m := range found.Members {
		switch {
		case !m.Lost:
		case !shellword.IsPlain(m.Name):
			members = append(members, m.ID)
		default:
			members = append(members, m.Name)
		}
	}
	return members
}

// askRecovery asks a node for a recovery. If it is confirmed, it waits until the new cluster has a leader.
func askRecovery(ctx context.Context, nodes *remote.Flags, confirmed bool, lost []string) (found node.Recovery, err error) {
	end, what := time.Now().Add(nodes.Timeout), "PLAN"
	if confirmed {
		what = "YES"
	}
	words := [][]byte{[]byte("RECOVER"), []byte(what)}
	for _, member := range lost {
		words = append(words, []byte(member))
	}
	answer, unknown, err := nodes.AskEach(ctx, nodes.Timeout, func(time.Duration) []byte { return resp.AppendCall(nil, "QUORATE", words...) })
	if err != nil {
		f := remote.ChangeFailure(remote.AttemptError(err, unknown && confirmed))
		if f.MayHaveBeenApplied() {
			f.Message += "; the recovery may have begun: run the command again"
		}
		return found, f
	}
	if err := json.Unmarshal([]byte(answer.Text()), &found); err != nil {
		return found, failure.New("the answer is not valid: %v", err)
	}
	for confirmed {
		_, status, err := nodes.ReadStatus(ctx, max(time.Until(end), remote.PollInterval))
		if err == nil && status.Leader != "" && status.Cluster != found.Cluster {
			return found, nil
		}
		if !remote.Pause(ctx, end) {
			return found, failure.Unavailable(true, "the recovery has begun and continues automatically, but there is no leader yet: see the logs of the surviving nodes")
		}
	}
	return found, nil
}

const damagedLogLoss = `
%s

%s continues from its state and the intact entries that follow it.
It has every write that was acknowledged before
%s. Later ones are lost, however many.
The recovery keeps the damaged log in wal/kept-TIME, until you delete it.
`

const observerMayHaveMore = `An observer that runs may have the later writes: if there is one, recover with its --addr instead.
`

// damageOf returns the damage to the log of a stopped node; "" if there is none.
func damageOf(found node.Recovery) string {
	for _, m := range found.Members {
		if !m.Lost && m.Name == found.Newest {
			return m.Error
		}
	}
	return ""
}

const (
	observerContinues = "%s is an observer. After the recovery it votes until three other voters have joined.\n"
	// mayBeObserver replaces observerContinues for a stopped node, whose directory does not have its settings.
	mayBeObserver = "If %s is an observer, it votes until three other voters have joined.\n"
	joinThere     = "Start new voters with %s in --join. They need no init.\n"
)

const unresolvedCaveat = `
A member whose name does not resolve counts as lost, but may still be running.
Make sure that its machine is gone.
`

// printRecovery prints what is left. Offline, the other members were asked without credentials.
func printRecovery(w io.Writer, found node.Recovery, offline bool) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tADDRESS\tLOG ENDS WITH")
	caveat := ""
	for _, m := range found.Members {
		end := fmt.Sprintf("entry %d of term %d", m.Index, m.Term)
		switch {
		case m.Failure == node.FailureUnresolved:
			end, caveat = "unknown: "+screen.Escape(m.Error), unresolvedCaveat
		case m.Lost:
			end = "lost: " + screen.Escape(m.Error)
		case m.Failure != "":
			end = "unknown: it runs, but does not answer this command"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", screen.Escape(m.Name), m.Peer, end)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if damage := damageOf(found); offline && damage != "" {
		loss := damagedLogLoss
		if len(found.Members) > 1 {
			loss += observerMayHaveMore
		}
		loss = fmt.Sprintf(loss, screen.Escape(damage), screen.Escape(found.Newest), notation.FormatTime(found.Complete.Truncate(time.Millisecond)))
		_, err := fmt.Fprint(w, loss, describeStops(found))
		return err
	}
	why := "has the newest surviving log."
	if offline {
		why = "continues from its own log, unless it reaches a leader, or a member with a newer log."
	}
	_, err := fmt.Fprintf(w, "%s\n%s %s\n%s\n%s%s", caveat, screen.Escape(found.Newest), why, describeLoss(found), describeStops(found), describeJoining(found, offline))
	return err
}

// describeStops names the nodes that the recovery stops: those that run, and those that may only be out of reach.
func describeStops(found node.Recovery) (text string) {
	if len(found.Stops) > 0 {
		text = "\nThe recovery stops these running nodes, which set their data aside and join anew:\n"
	}
	for _, name := range found.Stops {
		text += "  " + screen.Escape(name) + "\n"
	}
	var lost []string
	for _, m := range found.Members {
		if m.Lost {
			lost = append(lost, screen.Escape(m.Name))
		}
	}
	if lost != nil {
		text += "\nLost members that still run, or start again, are stopped once they reach the new\ncluster, even if they serve: " + strings.Join(lost, ", ") + ".\n"
	}
	return text
}

// describeJoining says where new voters find the recovered cluster. The member that continues may be in nobody's --join.
func describeJoining(found node.Recovery, offline bool) string {
	at := slices.IndexFunc(found.Members, func(m node.Survivor) bool { return !m.Lost && m.Name == found.Newest })
	if at < 0 {
		return ""
	}
	newest, role := found.Members[at], ""
	switch {
	case newest.Observer:
		role = fmt.Sprintf(observerContinues, screen.Escape(newest.Name))
	case len(found.Members) == 1:
		return ""
	case offline:
		role = fmt.Sprintf(mayBeObserver, screen.Escape(newest.Name))
	}
	return "\n" + role + fmt.Sprintf(joinThere, screen.Escape(newest.Peer))
}

// describeLoss says which acknowledged writes are lost, as far as the members that are left can know. They
// cannot tell whether the others stopped or were cut off, so a number never appears without its condition.
func describeLoss(found node.Recovery) string {
	const wentOn = "If they continued without it, all their later writes are lost, however many."
	complete := notation.FormatTime(found.Complete.Truncate(time.Millisecond))
	switch {
	case found.LostCannotCommit:
		return `The lost voters are no majority, so they have acknowledged nothing on their own:
0 acknowledged writes are lost, unless they were recovered or changed the membership.`
	case found.Complete.IsZero():
		return "The number of lost writes is unknown."
	case found.Led:
		return fmt.Sprintf(`It was the leader, and has every write that was acknowledged before
%s.
If the lost members stopped then, 0 acknowledged writes are lost.
%s`, complete, wentOn)
	case found.Contact.After(found.Complete):
		return fmt.Sprintf(`It has every write that was acknowledged before
%s, and lost the leader %v later.
If the lost members stopped then, 0 to about %d acknowledged writes are lost.
%s`, complete, found.Contact.Sub(found.Complete).Round(time.Millisecond), found.AtRisk, wentOn)
	case !found.Contact.IsZero():
		return fmt.Sprintf(`It has every write that was acknowledged before
%s, and has heard from no leader since.
Later writes are lost if only lost members had them. Their number is unknown.`, complete)
	}
	return fmt.Sprintf(`It has every write that was acknowledged before
%s. Later ones are lost if only lost members had them.
Their number cannot be determined after a restart.`, complete)
}
