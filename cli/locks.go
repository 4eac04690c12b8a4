package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/values"
)

func (p *program) locksCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:     "locks [PREFIX]",
		GroupID: process.GroupClient,
		Short:   "List the holders and queues of locks",
		Long: `List the holders of each lock, and then its queue in order. The state kept means that
the holder has finished, and its minimum hold time has not passed.

To take a lock away from its holder, run: ` + p.Name + ` lease.break NAME`,
		Example: "  " + p.Name + " locks\n  " + p.Name + " locks jobs: -o json",
		RunE: func(cmd *cobra.Command, words []string) error {
			if len(words) > 1 {
				return failure.Usage("%s takes at most one prefix", cmd.CommandPath())
			}
			s, err := nodes.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.Close()
			claims, err := p.listClaims(s, append(words, "")[0])
			if err != nil {
				return s.Outcome(false, err)
			}
			return p.printClaims(nodes.Output.Value, claims)
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

func (p *program) listClaims(s *remote.Session, prefix string) (claims []extension.Claim, err error) {
	for page := (extension.ClaimPage{More: true}); page.More && err == nil; {
		ctx, cancel := context.WithTimeout(s.Context, s.Flags.Timeout)
		page, err = p.locks.List(ctx, s.Client, prefix, page.Next)
		cancel()
		claims = append(claims, page.Claims...)
	}
	return claims, err
}

func (p *program) printClaims(output string, claims []extension.Claim) error {
	if output != screen.Table {
		list, err := values.Of(claims)
		if err != nil {
			return err
		}
		return failure.OfOutput(screen.PrintReply(p.Out, output, quorate.Reply{Value: list}, false))
	}
	unlessZero := func(n uint64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatUint(n, 10)
	}
	var rows []map[string]string
	for _, c := range claims {
		rows = append(rows, map[string]string{
			"name": c.Name, "state": c.State, "host": c.Host, "process": unlessZero(uint64(c.Process)), "user": c.User,
			"age": c.Age.Round(time.Second).String(), "session": unlessZero(c.Session), "token": unlessZero(c.Token), "value": c.Value,
		})
	}
	return printRows(p.Out, output, rows, "name", "state", "host", "process", "user", "age", "session", "token", "value")
}

// describeHolders names the holders of a lock in a message, as far as they are known.
func (p *program) describeHolders(s *remote.Session, name string) string {
	ctx, cancel := context.WithTimeout(s.Context, min(s.Flags.Timeout, time.Second))
	defer cancel()
	page, _ := p.locks.List(ctx, s.Client, name, "") // after an error it is empty
	holders := slices.DeleteFunc(page.Claims, func(c extension.Claim) bool { return c.Name != name || c.State == extension.ClaimQueued })
	if len(holders) == 0 || holders[0].Process == 0 {
		return "others"
	}
	first := holders[0]
	text := fmt.Sprintf("process %d on %q, which got it %v ago", first.Process, cmp.Or(first.Host, "an unknown host"), first.Age.Round(time.Second))
	if first.State == extension.ClaimKept {
		text += " and has finished; its minimum hold time has not passed"
	}
	if len(holders) > 1 {
		text += fmt.Sprintf(", and by %d more", len(holders)-1)
	}
	return text
}
