package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/node"
)

func (p *program) verifyCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify the files of all members, and compare their contents",
		Long: `Make all members reread their files, and then compare their contents. Nodes do the
same in the background; this command does it now and at full speed, while the cluster
serves. The members repair what it finds.

If members differ and no independent majority agrees, it shows each member's copy of
the rows. Write the right rows, or use --choose: the members that differ from the chosen
one then take its whole state, and keep their own in a folder kept-TIME.

It needs +@admin, a majority, and the HTTP port of a member. It reads the whole state
twice on each member, so --timeout limits only the time to connect.

Exit code 1 means that damage or a difference was found, even if it is repaired by now,
or that a member has not taken part.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			if choose := cmd.Flag("choose"); choose.Changed {
				return p.chooseCopy(cmd.Context(), nodes, choose.Value.String())
			}
			answer, err := postIntegrity(cmd.Context(), nodes, "verify", "", "verification")
			if err != nil {
				return err
			}
			var result node.Verification
			if err := json.Unmarshal(answer, &result); err != nil || len(result.Members) == 0 {
				return failure.New("the reply is not a valid verification: %.100q", answer)
			}
			if nodes.Output.Value == screen.Table {
				err = printVerification(p.Out, result)
			} else {
				err = printJSON(p.Out, answer)
			}
			if problem := result.Err(); err == nil && problem != nil {
				return failure.New("%s", screen.Escape(problem.Error()))
			}
			return failure.OfOutput(err)
		},
	}
	cmd.Flags().String("choose", "", "instead of verifying, end a difference in favor of the member with this name or id")
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	return cmd
}

func (p *program) chooseCopy(ctx context.Context, nodes *remote.Flags, member string) error {
	if member == "" {
		return failure.Usage("--choose needs the name or id of a member")
	}
	body, _ := json.Marshal(map[string]string{"member": member}) // strings always have JSON
	answer, err := postIntegrity(ctx, nodes, "choose", string(body), "choice")
	if err != nil {
		return err
	}
	if nodes.Output.Value != screen.Table {
		return failure.OfOutput(printJSON(p.Out, answer))
	}
	_, err = fmt.Fprintf(p.Out, "the members that answer have the data of %s\n", screen.Escape(member))
	return failure.OfOutput(err)
}

// postIntegrity sends a request to one member after another, and returns the first result. Errors call it by a noun.
func postIntegrity(ctx context.Context, nodes *remote.Flags, route, body, noun string) ([]byte, error) {
	members, err := nodes.AwaitHTTPMembers(ctx)
	if err != nil {
		return nil, err
	}
	var last *failure.Error
	var lacking []string
	for _, m := range members {
		code, answer, err := nodes.AskMember(ctx, m, http.MethodPost, "/v1/integrity/"+route, body)
		switch {
		case ctx.Err() != nil:
			return nil, failure.New("interrupted")
		case err != nil:
			last = failure.Unavailable(false, "the %s through %s has not ended: %v", noun, m.Name, err)
		case code == http.StatusOK:
			return answer, nil
		case code == http.StatusNotFound && codeOf(answer) != quorate.CodeNotFound:
			// A program that embeds a node may leave out the route.
			lacking = append(lacking, m.Name)
		case slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, code): // another member would say the same
			return nil, failure.New("%s", errorText(code, answer))
		default:
			last = failure.Unavailable(false, "the %s through %s has not ended: %s", noun, m.Name, errorText(code, answer))
		}
	}
	if last == nil {
		slices.Sort(lacking)
		return nil, failure.New("the HTTP API of %s does not serve a %s", strings.Join(lacking, ", "), noun)
	}
	if len(nodes.HTTPAddrs) > 0 {
		last.Message += "; give --http-addr the address of a member that can serve"
	}
	return nil, last
}

// codeOf returns the code in the body of an HTTP error.
func codeOf(body []byte) quorate.Code {
	var answer struct{ Code quorate.Code }
	_ = json.Unmarshal(body, &answer) // it has none then
	return answer.Code
}

// errorText returns the message in the body of an HTTP error.
func errorText(code int, body []byte) string {
	answer := struct{ Error string }{Error: http.StatusText(code)}
	_ = json.Unmarshal(body, &answer) // the status is enough
	return screen.Escape(answer.Error)
}

func printVerification(w io.Writer, v node.Verification) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tFILES")
	for _, m := range sorting.Copy(v.Members, func(a, b node.VerifiedMember) int { return strings.Compare(a.Name, b.Name) }) {
		for _, found := range m.Found {
			fmt.Fprintf(table, "%s\tdamaged: %s\n", screen.Escape(m.Name), screen.Escape(found))
		}
		if m.Error != "" {
			fmt.Fprintf(table, "%s\tnot verified: %s\n", screen.Escape(m.Name), screen.Escape(m.Error))
		} else if len(m.Found) == 0 {
			fmt.Fprintf(table, "%s\tsound\n", screen.Escape(m.Name))
		}
	}
	fmt.Fprintln(table)
	switch c := v.Comparison; {
	case c == nil && v.Incomplete == "" && len(v.Members) > 1:
		fmt.Fprintln(table, "the contents were not compared: the only voter and its observers could not compare theirs")
	case c == nil:
		fmt.Fprintf(table, "the contents were not compared: %s\n", screen.Escape(cmp.Or(v.Incomplete, "the cluster has one member")))
	case len(c.Differences) == 0:
		fmt.Fprintf(table, "the contents of %s are equal, up to entry %d\n", screen.Escape(strings.Join(c.Members, ", ")), c.Index)
	default:
		for _, d := range c.Differences {
			fmt.Fprintln(table, screen.Escape(d.String()))
		}
	}
	if len(v.Copies) > 0 {
		fmt.Fprintln(table, "\nTABLE\tKEY\tMEMBER\tCOPY (-o json has the whole line)")
	}
	for _, c := range v.Copies {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", screen.Escape(c.Table), screen.Escape(c.Key), screen.Escape(c.Member), screen.Escape(cmp.Or(c.Excerpt, "(no row)")))
	}
	return table.Flush()
}
