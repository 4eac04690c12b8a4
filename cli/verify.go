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
			answer, err := nodes.verify(cmd.Context())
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
	nodes.addTo(cmd)
	nodes.httpFlag(cmd)
	return cmd
}

// verify asks one member after another to verify the cluster, and returns the first result.
func (r *clientFlags) verify(ctx context.Context) ([]byte, error) {
	_, status, err := r.readStatus(ctx, r.timeout)
	if err != nil {
		return nil, err
	}
	var last *failure
	var outdated []string
	for _, m := range r.httpMembers(status) {
		code, answer, err := r.askMember(ctx, m, http.MethodPost, "/v1/integrity/verify", "")
		switch {
		case ctx.Err() != nil:
			return nil, failed("interrupted")
		case err != nil:
			last = unavailable(false, "the verification through %s has not ended: %v", m.Name, err)
		case code == http.StatusOK:
			return answer, nil
		case code == http.StatusNotFound:
			outdated = append(outdated, m.Name)
		case code == http.StatusUnauthorized || code == http.StatusForbidden: // another member would say the same
			return nil, failed("%s", errorText(code, answer))
		default:
			last = unavailable(false, "the verification through %s has not ended: %s", m.Name, errorText(code, answer))
		}
	}
	if last == nil && len(outdated) > 0 {
		slices.Sort(outdated)
		return nil, failed("verification needs a release after v0.3.0: upgrade %s", strings.Join(outdated, ", "))
	}
	return nil, cmp.Or(last, unavailable(false, "no member has an HTTP API"))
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
	case c == nil:
		fmt.Fprintf(table, "the contents were not compared: %s\n", escape(cmp.Or(v.Incomplete, "the cluster has one member")))
	case len(c.Differences) == 0:
		fmt.Fprintf(table, "the contents of %s are equal, up to entry %d\n", escape(strings.Join(c.Members, ", ")), c.Index)
	default:
		for _, d := range c.Differences {
			fmt.Fprintln(table, escape(d.String()))
		}
	}
	return table.Flush()
}
