package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/atomicfile"
	"github.com/quorate/quorate/internal/dump"
)

func (p *program) exportCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "export FILE",
		Short: "Write all keys as lines of JSON",
		Long: `Write all keys with their values and the time that they still have to live, each as
a line of JSON that import accepts, and POST /put too unless the value is a hash, a list or
a set. - stands for standard output.

Each key is as it was at one moment, but not all at the same one: use backup for that.
So are the parts of a hash, a list or a set of more than some megabytes.
With --stale, a node exports its own state even if there is no majority.`,
		Example: "  " + p.name + " export - | jq -r .key",
		GroupID: groupClient,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			s, err := nodes.open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.close()
			if words[0] == stdio {
				err = s.export(p.out)
			} else {
				err = atomicfile.Write(words[0], s.export)
			}
			if err != nil {
				return asFailure(err)
			}
			return nil
		},
	}
	nodes.addTo(cmd)
	nodes.staleFlag(cmd)
	return cmd
}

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

func (l *session) cluster() dump.Cluster {
	return dump.Cluster{Executor: l.client, Timeout: l.flags.timeout}
}

// export writes all keys.
func (l *session) export(to io.Writer) error {
	err := l.cluster().Export(l.ctx, to, time.Duration(l.flags.stale))
	if call, ok := errors.AsType[*dump.CallError](err); ok {
		return l.outcome(false, call.Err)
	}
	return err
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
