package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/node"
)

func (p *program) logLevelCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "log-level [LEVEL [MEMBER...]]",
		Short: "Show or change the log level of running members",
		Long: `Show the log level of each member, or set it to debug, info, warn or error. Without
MEMBER, all members change. A restart returns a member to its --log-level.

It needs +@admin and the HTTP ports of the members, but no majority. If a member fails,
the others still change, and the exit code is 1.`,
		GroupID: process.GroupClient,
		RunE: func(cmd *cobra.Command, words []string) error {
			level := settings.LogLevels("")
			if len(words) > 0 {
				if err := level.Set(words[0]); err != nil {
					return failure.Usage("the level %q: %v", words[0], err)
				}
				words = words[1:]
			}
			if err := nodes.Check(); err != nil {
				return err
			}
			_, status, err := nodes.ReadStatus(cmd.Context(), nodes.Timeout)
			if err != nil {
				return err
			}
			members, err := namedMembers(status, words)
			if err != nil {
				return err
			}
			return p.exchangeLogLevels(cmd.Context(), nodes, members, level.Value)
		},
	}
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	return cmd
}

// namedMembers returns the members with the given names, ids or peer addresses, or all members if there are none.
func namedMembers(status node.Status, names []string) (members []node.Member, err error) {
	if len(status.Members) == 0 {
		return nil, cmp.Or(remote.Unfounded(status), failure.Unavailable(false, "the node knows no members yet: use /v1/log/level on its HTTP port"))
	}
	if len(names) == 0 {
		return status.Members, nil
	}
	for _, name := range names {
		at := slices.IndexFunc(status.Members, func(m node.Member) bool { return name == m.Name || name == m.ID || name == m.Peer })
		if at < 0 {
			return nil, failure.New("there is no member %q", name)
		}
		members = append(members, status.Members[at])
	}
	return members, nil
}

// exchangeLogLevels sets the level of each member unless level is empty, and prints their levels.
func (p *program) exchangeLogLevels(ctx context.Context, nodes *remote.Flags, members []node.Member, level string) (err error) {
	levels := make(map[string]string)
	var problems []string
	for _, m := range members {
		if current, err := findAndExchange(ctx, nodes, m, level); err != nil {
			problems = append(problems, screen.Escape(m.Name)+": "+err.Error())
		} else {
			levels[m.Name] = current
		}
	}
	if nodes.Output.Value == screen.Table {
		table := tabwriter.NewWriter(p.Out, 0, 0, 2, ' ', 0)
		for _, name := range slices.Sorted(maps.Keys(levels)) {
			fmt.Fprintf(table, "%s\t%s\n", screen.Escape(name), screen.Escape(levels[name]))
		}
		err = table.Flush()
	} else {
		err = json.NewEncoder(p.Out).Encode(levels)
	}
	if err == nil && len(problems) > 0 {
		return failure.New("%s", strings.Join(problems, "; "))
	}
	return failure.OfOutput(err)
}

// findAndExchange is exchangeLogLevel at the address of --http-addr that belongs to the member, if that flag is set.
func findAndExchange(ctx context.Context, nodes *remote.Flags, m node.Member, level string) (current string, err error) {
	if len(nodes.HTTPAddrs) == 0 {
		return exchangeLogLevel(ctx, nodes, m, level)
	}
	for _, m.HTTP = range nodes.HTTPAddrs {
		current, err = exchangeLogLevel(ctx, nodes, m, level)
		if _, unsent := errors.AsType[remote.UnsentError](err); !unsent {
			break
		}
	}
	return current, err
}

func exchangeLogLevel(ctx context.Context, nodes *remote.Flags, m node.Member, level string) (string, error) {
	if m.HTTP == "" {
		return "", errors.New("its HTTP address is unknown")
	}
	ctx, cancel := context.WithTimeout(ctx, nodes.Timeout)
	defer cancel()
	method, body := http.MethodGet, ""
	if level != "" {
		method, body = http.MethodPost, fmt.Sprintf(`{"level":%q}`, level)
	}
	code, answer, err := nodes.AskMember(ctx, m, method, "/v1/log/level", body)
	switch {
	case err != nil:
		return "", err
	case code == http.StatusNotFound:
		return "", errors.New("its program cannot change the log level: restart it with --log-level")
	case code != http.StatusOK:
		return "", errors.New(errorText(code, answer))
	}
	var result struct{ Value string }
	err = json.Unmarshal(answer, &result)
	return result.Value, err
}
