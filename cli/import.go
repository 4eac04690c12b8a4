package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/dump"
)

func (p *program) importCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Store keys from lines of JSON, or from a Redis server",
		Long: `Store keys from lines of JSON as export writes them. - stands for standard input, and
redis://USER@HOST:PORT/DATABASE for all keys of a Redis server (rediss: with TLS), with
its password in the variable REDISCLI_AUTH.

Each line takes effect once, whatever fails meanwhile. If the command ends with an error,
it names the first line that may be missing, and all lines can be imported again.`,
		Example: `  echo '{"key":"color","value":"green","ttl":60000}' | ` + p.name + " import -\n  " + p.name + " import redis://10.0.0.9:6379",
		GroupID: groupClient,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.openLines(cmd.Context(), words[0])
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			s, err := nodes.open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.close()
			stored, err := s.cluster().Import(s.ctx, file)
			if err != nil {
				return s.importFailure(stored, err)
			}
			_, err = fmt.Fprintln(p.out, stored)
			return printed(err)
		},
	}
	nodes.addTo(cmd)
	return cmd
}

// openLines opens a file or a Redis server for import.
func (p *program) openLines(ctx context.Context, from string) (io.ReadCloser, error) {
	if dump.IsRedis(from) {
		return dump.OpenRedis(ctx, from, os.Getenv("REDISCLI_AUTH"))
	}
	return p.openFile(ctx, from)
}

// importFailure returns the failure of an import that has stored some lines.
func (l *session) importFailure(stored int, err error) *failure {
	line, ok := errors.AsType[*dump.LineError](err)
	if !ok {
		return failed("%v; the %d keys before are stored", err, stored)
	}
	call, ok := errors.AsType[*dump.CallError](err)
	if !ok {
		return usage("%v; the lines before are stored", line)
	}
	f := l.outcome(true, call.Err)
	f.Message += fmt.Sprintf("; the lines before %d are stored", line.Line)
	if f.mayHaveBeenApplied() {
		// Not only the later lines: a line that adds to a list would add its elements twice.
		f.Message += ", and later ones may be: import all lines again"
	}
	return f
}
