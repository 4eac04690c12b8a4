package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/values"
)

// adaptDeletePrefix makes the command of kv.DeletePrefix print one total for all batches.
func (p *program) adaptDeletePrefix(given *argumentFlags, nodes *remote.Flags) {
	given.cmd.Example = "  " + p.Name + " delete-prefix cache: --dry-run\n  " + p.Name + " delete-prefix cache:"
	given.cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if err := given.setWords(words); err != nil {
			return err
		}
		var last quorate.Reply
		var keys int64
		err := callPages(cmd, nodes, given, func(reply quorate.Reply) error {
			last = reply
			keys += reply.Value.Field("keys").Int()
			return nil
		})
		if f, ok := errors.AsType[*failure.Error](err); ok && keys > 0 {
			f.Message += fmt.Sprintf("; the completed batches had %d keys", keys)
		}
		if err != nil {
			return err
		}
		last.Value = values.Int(keys)
		return failure.OfOutput(screen.PrintReply(p.Out, nodes.Output.Value, last, false))
	}
}
