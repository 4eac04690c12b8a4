package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/sqlscript"
	repair "github.com/quorate/quorate/rows"
)

func (p *program) listRowsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list TABLE",
		Short: "Print the rows of a table as JSON lines",
		Long: `Print the rows of a table as JSON lines, all from one consistent state. To filter, join
and group them, use rows sql.

--key, --from and --to select by the key of the table, or of --index or --totals. Of a
struct, give the leading fields: as a JSON object, or with one flag for each field.
--from and --to are inclusive, and continue after the fields of --key.

If the list breaks off, the command fails, and its last line is not JSON. Once the list
has begun, --timeout does not end it.`,
		Example: "  " + p.Name + " rows list accounts\n  " + p.Name + " rows list jobs --index by-state --key acme --key failed --backward --limit 10",
	}
	var query repair.Query
	var key, from, to []string
	flags := cmd.Flags()
	flags.StringVar(&query.Index, "index", "", "order and select the rows by this index of the table")
	flags.StringVar(&query.Totals, "totals", "", "print the groups of these totals of the table, instead of rows")
	flags.StringArrayVar(&key, "key", nil, "only this key, or the keys with this leading field; repeat the flag for the next field")
	flags.StringArrayVar(&from, "from", nil, "lowest key, given like --key")
	flags.StringArrayVar(&to, "to", nil, "highest key, given like --key")
	flags.BoolVar(&query.Backward, "backward", false, "begin with the highest key")
	flags.IntVar(&query.Limit, "limit", 0, "print at most this many lines (default: all)")
	nodes := p.NewClientFlags()
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		// An empty flag, as from an unset variable, never selects everything.
		switch {
		case len(words) == 0:
			f := settings.Missing(cmd, "TABLE")
			f.Hint = "The tables are: " + strings.Join(core.RowTables(bridge.Service(p.Service)), ", ")
			return f
		case len(words) > 1:
			return settings.Unexpected(cmd, words[1])
		case flags.Changed("index") && query.Index == "", flags.Changed("totals") && query.Totals == "":
			return failure.Usage("--index or --totals is empty")
		case flags.Changed("limit") && query.Limit < 1:
			return failure.Usage("--limit must be at least 1")
		}
		query.Table = words[0]
		var errs [3]error
		query.Key, errs[0] = leadingJSON(key)
		query.From, errs[1] = leadingJSON(from)
		query.To, errs[2] = leadingJSON(to)
		body, err := json.Marshal(query)
		if err = cmp.Or(errs[0], errs[1], errs[2], err); err != nil {
			return err
		}
		return p.listRows(cmd.Context(), nodes, jsonLines, body)
	}
	return cmd
}

// leadingJSON returns the JSON of the values of a repeated flag, or nil if there are none.
func leadingJSON(words []string) (_ json.RawMessage, err error) {
	fields := make([]json.RawMessage, len(words))
	for i, word := range words {
		if fields[i], err = keyJSON(word); err != nil {
			return nil, err
		}
	}
	switch len(fields) {
	case 0:
		return nil, nil
	case 1:
		return fields[0], nil
	}
	return json.Marshal(fields)
}

// listFormat is the lines of a route that streams a list.
type listFormat struct {
	route string
	// classify reports whether a line after count others is printed, and whether it completes the list.
	classify func(line []byte, count int64) (isPrinted, isLast bool)
}

var (
	jsonLines = listFormat{"list", func(line []byte, count int64) (bool, bool) {
		isRow := bytes.HasPrefix(line, []byte(`{"table":`))
		return isRow, !isRow && string(line) == fmt.Sprintf(`{"end":{"rows":%d}}`+"\n", count)
	}}
	sqlScript = listFormat{"sql", func(line []byte, _ int64) (bool, bool) {
		return !bytes.HasPrefix(line, []byte(errorPrefix)), string(line) == sqlscript.Commit+"\n"
	}}
)

// errorPrefix begins the last line of a list that has failed.
const errorPrefix = "error: "

// listRows prints the answer to a query. It tries other members only until one begins to answer: they would list another state.
func (p *program) listRows(ctx context.Context, nodes *remote.Flags, format listFormat, query []byte) error {
	var broken error
	post := remote.RowsPost{Route: format.route, Body: func() (io.Reader, int64) { return bytes.NewReader(query), int64(len(query)) }}
	post.Receive = func(response io.ReadCloser) {
		screen.KeepPrivateIfNew(p.Out)
		broken = copyList(&screen.InterruptibleWriter{Context: ctx, To: p.Out}, response, format)
	}
	if _, err := nodes.SendRows(ctx, post); err != nil {
		return err
	}
	return broken
}

const (
	// listSilenceMax is how long a node may send nothing before its list counts as broken.
	listSilenceMax = time.Minute
	// listBufferBytes is the size of the reads and writes of a list.
	listBufferBytes = 64 << 10
)

// copyList copies the rows of a response, and returns a failure unless they are all. It then ends the output
// with a line that is neither JSON nor SQL, so that the next program of a pipeline fails too, and so does a later reader of the file.
func copyList(to io.Writer, response io.ReadCloser, format listFormat) error {
	out := bufio.NewWriterSize(to, listBufferBytes)
	lines := bufio.NewScanner(impatientReader{response})
	lines.Buffer(make([]byte, listBufferBytes), remote.RowAnswerBytesMax)
	lines.Split(scanWholeLines)
	count, complete := int64(0), false
	cause := failure.Problem{Code: quorate.CodeUnavailable, Message: "the response has ended early"}
	for lines.Scan() {
		line := lines.Bytes()
		var isPrinted bool
		if isPrinted, complete = format.classify(line, count); !isPrinted {
			if text, isError := bytes.CutPrefix(line, []byte(errorPrefix)); isError {
				_ = json.Unmarshal(text, &cause) // otherwise the general cause stands
			}
			break
		}
		if _, err := out.Write(line); err != nil {
			return failure.OfOutput(err)
		}
		count++
		if complete {
			break
		}
	}
	if complete {
		return failure.OfOutput(out.Flush())
	}
	if err := lines.Err(); err != nil {
		cause.Message = err.Error()
	}
	fmt.Fprintln(out, "error: this list is incomplete")
	_ = out.Flush() // the cause says more
	return failure.OfCall(quorate.Errorf(cause.Code, "the list is incomplete, and has broken off after %d lines: %s", count, cause.Message), false)
}

// scanWholeLines is a bufio.SplitFunc for lines with their line feed. It drops a last line without one.
func scanWholeLines(data []byte, _ bool) (advance int, line []byte, err error) {
	if end := bytes.IndexByte(data, '\n'); end >= 0 {
		return end + 1, data[:end+1], nil
	}
	return 0, nil, nil
}

// impatientReader fails a Read that takes listSilenceMax, as from a machine that has lost its power.
type impatientReader struct{ body io.ReadCloser }

// Read implements io.Reader.
func (r impatientReader) Read(p []byte) (int, error) {
	timer := time.AfterFunc(listSilenceMax, func() { _ = r.body.Close() })
	n, err := r.body.Read(p)
	if !timer.Stop() {
		err = fmt.Errorf("the node has sent nothing for %v", listSilenceMax)
	}
	return n, err
}
