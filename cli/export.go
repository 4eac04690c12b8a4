package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"

	"github.com/quorate/quorate/internal/atomicfile"
)

// An exported key is a line of JSON, the body of POST /put: {"key":"color","value":"green","ttl":60000}.
// See elementWriter for hashes, lists, sets and sorted sets.

const (
	// exportKeysMax is how many keys are read at once: their values fit into one answer.
	exportKeysMax = 32
	// importKeysMax is how many keys are stored at once, and importBytesMax how many bytes of JSON.
	importKeysMax, importBytesMax = 256, 512 << 10
	// lineBytesMax bounds a line: a value of 1 MiB takes up to six times as much with escapes.
	lineBytesMax = 8 << 20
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
			open := p.openFile
			if isRedis(words[0]) {
				open = openRedis
			}
			file, err := open(cmd.Context(), words[0])
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			s, err := nodes.open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.close()
			stored, err := s.importLines(file)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(p.out, stored)
			return printed(err)
		},
	}
	nodes.addTo(cmd)
	return cmd
}

// export writes all keys.
func (l *session) export(to io.Writer) error {
	w := bufio.NewWriter(to)
	stale := quorate.Stale(time.Duration(l.flags.stale))
	for page := values.Map(values.Bytes("next"), values.Bytes(""), values.Bytes("more"), values.Bool(true)); page.Field("more").Bool(); {
		scan, err := l.flags.service.ParseCall("SCAN", fmt.Appendf(nil, `{"after":%s,"limit":%d}`, jsonOf(page.Field("next")), exportKeysMax), stale)
		if err != nil {
			return err
		}
		replies, err := l.execute([]quorate.Call{scan}, false)
		if err != nil {
			return err
		}
		page = replies[0].Value
		keys := page.Field("keys").List()
		var calls []quorate.Call // a value and its TTL are read at one moment
		for _, key := range keys {
			for _, name := range []string{"GET", "TTL"} {
				call, err := l.flags.service.ParseCall(name, fmt.Appendf(nil, `{"key":%s}`, jsonOf(key)), stale)
				if err != nil {
					return err
				}
				calls = append(calls, call)
			}
		}
		if replies, err = l.execute(calls, false); err != nil {
			return err
		}
		for i, key := range keys {
			value, ttl := replies[2*i], replies[2*i+1].Value.Field("ttl").Int()
			switch typ, elements := elementsOf(value.Value); {
			case quorate.CodeOf(value.Err) == quorate.CodeWrongType:
				tooLarge, _ := errors.AsType[*quorate.Error](value.Err) // its Value is the type
				err = l.exportPages(newElementWriter(w, key, tooLarge.Value.Text(), ttl), stale)
			case value.Err != nil: // deleted meanwhile
			case typ == "":
				_, err = w.WriteString(putLine(key, value.Value, ttl))
			default:
				err = newElementWriter(w, key, typ, ttl).write(elements)
			}
			if err != nil {
				return err
			}
		}
	}
	if err := w.Flush(); err != nil {
		return failed("%v", err)
	}
	return nil
}

// putLine returns the line of a key with an integer or a string. ttl is 0 if it does not expire.
func putLine(key, value quorate.Value, ttl int64) string {
	expiry := ""
	if ttl > 0 {
		expiry = fmt.Sprintf(`,"ttl":%d`, ttl)
	}
	return fmt.Sprintf("{\"key\":%s,\"value\":%s%s}\n", jsonOf(key), jsonOf(value), expiry)
}

// importLines stores the keys in all lines and returns how many there are.
func (l *session) importLines(r io.Reader) (stored int, err error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, lineBytesMax)
	var calls []quorate.Call
	size, at := 0, 0
	first := 1 // line of the first call
	flush := func() error {
		if _, err := l.execute(calls, true); err != nil {
			f, _ := errors.AsType[*failure](err)
			f.Message = fmt.Sprintf("%s; the lines before %d are stored", f.Message, first)
			return f
		}
		stored, size, first, calls = stored+len(calls), 0, at+1, calls[:0]
		return nil
	}
	for lines.Scan() {
		at++
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		name := "PUT"
		if bytes.HasPrefix(line, []byte(`{"then":`)) {
			name = "TXN"
		}
		call, err := l.flags.service.ParseCall(name, line)
		if err != nil {
			if flushErr := flush(); flushErr != nil {
				return stored, flushErr
			}
			return stored, usage("line %d: %v; the lines before are stored", at, err)
		}
		calls, size = append(calls, call), size+len(line)
		if len(calls) == importKeysMax || size >= importBytesMax {
			if err := flush(); err != nil {
				return stored, err
			}
		}
	}
	if err := flush(); err != nil {
		return stored, err
	}
	if err := lines.Err(); err != nil {
		return stored, failed("%v; the %d keys before are stored", err, stored)
	}
	return stored, nil
}

// execute runs calls of the kv service. It returns no error for a key that is not found, nor for one that
// is read and has a value of another type.
func (l *session) execute(calls []quorate.Call, writes bool) ([]quorate.Reply, error) {
	ctx, cancel := context.WithTimeout(l.ctx, l.flags.timeout)
	defer cancel()
	replies := l.client.Execute(ctx, calls)
	for i, reply := range replies {
		code := quorate.CodeOf(reply.Err)
		if reply.Err != nil && code != quorate.CodeNotFound && (writes || code != quorate.CodeWrongType) {
			return nil, l.outcome(calls[i], writes, reply.Err)
		}
	}
	return replies, nil
}
