package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/node"
)

// setVotersTimeout is the default of set-voters --timeout. The change may include a transfer of leadership.
const setVotersTimeout = 30 * time.Second

func (p *program) setVotersCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "set-voters NUMBER",
		Short: "Set the number of voters; further members are standbys",
		Long: `Set the number of voters, from 1 to 9. Further members are standbys.

Three voters survive the loss of one, and five the loss of two. A higher number promotes
the standbys, and members that join later. A lower number makes standbys of the voters
that are unreachable, then of those that their own --join does not list, and then of the
last in that list. The command waits until the votes have moved, and names the voters.
To scale down, run it first, and then stop the other members.

It needs cluster level 5, and is safe to repeat.`,
		Example: "  " + p.Name + " members set-voters 5",
		Args: func(cmd *cobra.Command, words []string) error {
			switch len(words) {
			case 0:
				return settings.Missing(cmd, "NUMBER")
			case 1:
				return nil
			}
			return settings.Unexpected(cmd, words[1])
		},
		RunE: func(cmd *cobra.Command, words []string) error {
			count, err := strconv.Atoi(words[0])
			if err != nil {
				return failure.Usage("NUMBER is %.40q: must be a number of voters, such as 3 or 5", words[0])
			}
			if err := membership.CheckVoters(count); err != nil {
				return failure.Usage("%v", err)
			}
			if err := nodes.Check(); err != nil {
				return err
			}
			end := time.Now().Add(nodes.Timeout)
			if _, f := nodes.Change(cmd.Context(), end, "SET-VOTERS", strconv.Itoa(count)); f != nil {
				if f.MayHaveBeenApplied() {
					f.Hint = "The change may still take effect. Repeat the command before you stop any member."
				}
				return f
			}
			// The node that answers may learn of the last change a moment later.
			var status node.Status
			for known := time.Now().Add(time.Second); ; {
				_, status, err = nodes.ReadStatus(cmd.Context(), remote.PollTimeout)
				if err != nil || hasSettled(status, count) || !remote.Pause(cmd.Context(), known) {
					break // no error: it would say that nothing has happened
				}
			}
			if nodes.Output.Value != screen.Table {
				return failure.OfOutput(json.NewEncoder(p.Out).Encode(memberList{status.Members, count}))
			}
			_, err = fmt.Fprintln(p.Out, describeVoters(count, voterNames(status)))
			return failure.OfOutput(err)
		},
	}
	nodes.AddTo(cmd)
	nodes.DefaultTimeout(cmd, setVotersTimeout)
	return cmd
}

// hasSettled reports whether a status shows the end of a change to a number of voters.
func hasSettled(status node.Status, count int) bool {
	voters := len(voterNames(status))
	isDue := func(m node.Member) bool { return !m.Voter && !m.NeverVote && monitor.Serves(m) }
	return voters == count || voters < count && !slices.ContainsFunc(status.Members, isDue)
}

func voterNames(status node.Status) (names []string) {
	for _, m := range sorting.Copy(status.Members, monitor.CompareMembers) {
		if m.Voter {
			names = append(names, screen.Escape(m.Name))
		}
	}
	return names
}

// describeVoters returns the result of set-voters in a sentence.
func describeVoters(count int, names []string) string {
	text := fmt.Sprintf("the number of voters is %d", count)
	if len(names) > 0 {
		text += ": " + strings.Join(names, ", ")
	}
	if len(names) > 0 && len(names) < count {
		text += fmt.Sprintf(", and %d more once they have joined and caught up", count-len(names))
	}
	return text
}
