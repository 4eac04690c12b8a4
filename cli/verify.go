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
	"github.com/quorate/quorate/node"
)

func (p *program) verifyCommand() *cobra.Command {
	nodes := p.newClientFlags()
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
		GroupID: groupClient,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.check(); err != nil {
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
				return failed("the reply is not a valid verification: %.100q", answer)
			}
			if nodes.output.value == outputTable {
				err = printVerification(p.out, result)
			} else {
				err = printJSON(p.out, answer)
			}
			if problem := result.Err(); err == nil && problem != nil {
				return failed("%s", escape(problem.Error()))
			}
			return printed(err)
		},
	}
	cmd.Flags().String("choose", "", "instead of verifying, end a difference in favor of the member with this name or id")
	nodes.addTo(cmd)
	nodes.httpFlag(cmd)
	return cmd
}

func (p *program) chooseCopy(ctx context.Context, nodes *clientFlags, member string) error {
	if member == "" {
		return usage("--choose needs the name or id of a member")
	}
	body, _ := json.Marshal(map[string]string{"member": member}) // strings always have JSON
	answer, err := postIntegrity(ctx, nodes, "choose", string(body), "choice")
	if err != nil {
		return err
	}
	if nodes.output.value != outputTable {
		return printed(printJSON(p.out, answer))
	}
	_, err = fmt.Fprintf(p.out, "the members that answer have the data of %s\n", escape(member))
	return printed(err)
}

// postIntegrity sends a request to one member after another, and returns the first result. Errors call it by a noun.
func postIntegrity(ctx context.Context, nodes *clientFlags, route, body, noun string) ([]byte, error) {
	members, err := nodes.awaitHTTPMembers(ctx)
	if err != nil {
		return nil, err
	}
	var last *failure
	var lacking []string
	for _, m := range members {
		code, answer, err := nodes.askMember(ctx, m, http.MethodPost, "/v1/integrity/"+route, body)
		switch {
		case ctx.Err() != nil:
			return nil, failed("interrupted")
		case err != nil:
			last = unavailable(false, "the %s through %s has not ended: %v", noun, m.Name, err)
		case code == http.StatusOK:
			return answer, nil
		case code == http.StatusNotFound && codeOf(answer) != quorate.CodeNotFound:
			// A program that embeds a node may leave out the route.
			lacking = append(lacking, m.Name)
		case slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, code): // another member would say the same
			return nil, failed("%s", errorText(code, answer))
		default:
			last = unavailable(false, "the %s through %s has not ended: %s", noun, m.Name, errorText(code, answer))
		}
	}
	if last == nil {
		slices.Sort(lacking)
		return nil, failed("the HTTP API of %s does not serve a %s", strings.Join(lacking, ", "), noun)
	}
	if len(nodes.httpAddrs) > 0 {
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
	return escape(answer.Error)
}

func printVerification(w io.Writer, v node.Verification) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tFILES")
	for _, m := range slices.SortedFunc(slices.Values(v.Members), func(a, b node.VerifiedMember) int { return strings.Compare(a.Name, b.Name) }) {
		for _, found := range m.Found {
			fmt.Fprintf(table, "%s\tdamaged: %s\n", escape(m.Name), escape(found))
		}
		if m.Error != "" {
			fmt.Fprintf(table, "%s\tnot verified: %s\n", escape(m.Name), escape(m.Error))
		} else if len(m.Found) == 0 {
			fmt.Fprintf(table, "%s\tsound\n", escape(m.Name))
		}
	}
	fmt.Fprintln(table)
	switch c := v.Comparison; {
	case c == nil && v.Incomplete == "" && len(v.Members) > 1:
		fmt.Fprintln(table, "the contents were not compared: the only voter and its observers could not compare theirs")
	case c == nil:
		fmt.Fprintf(table, "the contents were not compared: %s\n", escape(cmp.Or(v.Incomplete, "the cluster has one member")))
	case len(c.Differences) == 0:
		fmt.Fprintf(table, "the contents of %s are equal, up to entry %d\n", escape(strings.Join(c.Members, ", ")), c.Index)
	default:
		for _, d := range c.Differences {
			fmt.Fprintln(table, escape(d.String()))
		}
	}
	if len(v.Copies) > 0 {
		fmt.Fprintln(table, "\nTABLE\tKEY\tMEMBER\tCOPY (-o json has the whole line)")
	}
	for _, c := range v.Copies {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", escape(c.Table), escape(c.Key), escape(c.Member), escape(cmp.Or(c.Excerpt, "(no row)")))
	}
	return table.Flush()
}
