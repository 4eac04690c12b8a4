package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/resp"
)

func (p *program) usersCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:     "users",
		Short:   "List, create, change or delete users",
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			lines, err := askACL(cmd.Context(), nodes, "LIST")
			if err != nil {
				return err
			}
			var rows []map[string]string
			for _, line := range lines.List() {
				name, text, _ := strings.Cut(strings.TrimPrefix(line.Text(), "user "), " ")
				all := strings.Fields(text)
				rules := slices.DeleteFunc(slices.Clone(all), func(rule string) bool { return rule[0] == '#' })
				rows = append(rows, map[string]string{"name": name, "passwords": fmt.Sprint(len(all) - len(rules)), "rules": strings.Join(rules, " ")})
			}
			if nodes.Secret != nil && nodes.Output.Value == screen.Table {
				defer fmt.Fprintln(p.Log, "\nWith a secret, nopass of default counts only on nodes with --allow-anonymous or --tls-also-plain.")
			}
			screen.KeepPrivateIfNew(p.Out)
			return printRows(p.Out, nodes.Output.Value, rows, "name", "passwords", "rules")
		},
	}
	nodes.AddTo(cmd)
	cmd.AddCommand(p.setUserCommand(), p.deleteUserCommand())
	return cmd
}

func (p *program) setUserCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	var generate bool
	var addFile, removeFile string
	cmd := &cobra.Command{
		Use:   "set NAME [RULES]",
		Short: "Create or change a user",
		Long: `Create or change a user, using the rules of Redis' ACL SETUSER. A new user is disabled and
has no rights. Quote the rules, and put -- before them if they begin with a minus sign.

  on, off                   enable the user, or revoke all access immediately
  +@read +@write +@admin    allow a category; +inc allows an operation, -inc forbids it
  ~user:*, ~table(jobs), ~* allow keys, a table, or all; %R~ for reads only, %W~ for writes
  &news:*                   allow channels
  lock=report, lock=jobs:*  allow only these locks, and only the user's own sessions
  rate=1000/s, bytes=1GiB   limit the call rate per node, and the stored bytes
  reset, resetkeys, resetchannels, resetlocks, resetpass`,
		Example: "  " + p.Name + ` users set shop "on ~* +@read +@write" --generate-password > shop.password`,
		RunE: func(cmd *cobra.Command, words []string) error {
			if len(words) == 0 {
				return settings.Missing(cmd, "NAME")
			}
			rules := strings.Fields(strings.Join(words[1:], " "))
			if slices.ContainsFunc(rules, func(rule string) bool { return rule[0] == '>' || rule[0] == '<' }) {
				return failure.Usage("other users of this machine can see a password on the command line: use --generate-password, --add-password-file or --remove-password-file")
			}
			for _, given := range [][3]string{{"<", "remove-password-file", removeFile}, {">", "add-password-file", addFile}} {
				if password, err := settings.ReadPassword(given[1], given[2]); err != nil {
					return err
				} else if password != "" {
					rules = append(rules, given[0]+password)
				}
			}
			generated := auth.NewPassword()
			if generate {
				rules = append(rules, ">"+generated)
			}
			_, err := askACL(cmd.Context(), nodes, append([]string{"SETUSER", words[0]}, rules...)...)
			// After a lost answer the password may be in force too.
			if generate && (err == nil || failure.From(err).(*failure.Error).Outcome == retry.Outcome(true)) {
				return cmp.Or(printSecret(p.Out, generated), err)
			}
			return err
		},
	}
	nodes.AddTo(cmd)
	cmd.Flags().BoolVar(&generate, "generate-password", false, "add a random password and print it")
	settings.PathVar(cmd.Flags(), &addFile, "add-password-file", "add the password in this file")
	settings.PathVar(cmd.Flags(), &removeFile, "remove-password-file", "remove the password in this file and log out the clients that use it")
	return cmd
}

func (p *program) deleteUserCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user, keeping its keys",
		RunE: func(cmd *cobra.Command, words []string) error {
			if len(words) == 0 {
				return settings.Missing(cmd, "NAME")
			}
			if len(words) > 1 {
				return settings.Unexpected(cmd, words[1])
			}
			deleted, err := askACL(cmd.Context(), nodes, "DELUSER", words[0])
			if err == nil && deleted.Int() == 0 {
				return failure.OfCall(quorate.Errorf(quorate.CodeNotFound, "there is no user %q", words[0]), false)
			}
			return err
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

func (p *program) auditCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:     "audit",
		Short:   "Show the latest administrative actions",
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			events, err := askACL(cmd.Context(), nodes, "AUDIT")
			if err != nil {
				return err
			}
			rows := []map[string]string{}
			for _, event := range events.List() {
				row := make(map[string]string)
				for pair := range slices.Chunk(event.List(), 2) {
					row[pair[0].Text()] = pair[len(pair)-1].Text()
				}
				rows = append(rows, row)
			}
			screen.KeepPrivateIfNew(p.Out)
			return printRows(p.Out, nodes.Output.Value, rows, "time", "user", "client", "action")
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

// printRows prints a table, or a list of JSON objects.
func printRows(w io.Writer, output string, rows []map[string]string, columns ...string) error {
	if output != screen.Table {
		return failure.OfOutput(json.NewEncoder(w).Encode(rows))
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, strings.ToUpper(strings.Join(columns, "\t")))
	for _, row := range rows {
		var cells []string
		for _, column := range columns {
			cells = append(cells, cmp.Or(screen.Escape(row[column]), "-"))
		}
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	return failure.OfOutput(table.Flush())
}

// askACL sends the command ACL.
func askACL(ctx context.Context, nodes *remote.Flags, words ...string) (resp.Value, error) {
	if err := nodes.Check(); err != nil {
		return resp.Value{}, err
	}
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	answer, err := nodes.AskValue(ctx, nodes.Timeout, func(time.Duration) []byte { return resp.AppendCall(nil, "ACL", args...) })
	if _, explained := errors.AsType[*failure.Error](err); explained || err == nil {
		return answer, err
	}
	if refused, ok := errors.AsType[*remote.Refusal](err); ok {
		if prefix, reason, _ := strings.Cut(refused.Answer.Text(), " "); prefix == "ERR" || prefix == "NOPERM" {
			return answer, failure.New("%s", reason)
		}
	}
	if f := nodes.AskUnfounded(ctx); f != nil {
		err = f // the node has waited for a cluster
	}
	return answer, failure.Unavailable(true, "%v", err) // any of the nodes that were asked may have done it
}
