package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/node"
)

func (p *program) sqlRowsCommand() *cobra.Command {
	var source string
	var backup unpackFlags
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "sql [TABLE...]",
		Short: "Print tables as a script for sqlite3 or psql",
		Long: `Print some tables, or all that you may read, as a script of SQL. All rows are from one
state of the running cluster, or from the backup that --backup names.

Each field is a column of its Go type. Times are in UTC, durations are seconds, nested
values are JSON, and hidden fields are absent. The script is one transaction: it commits
nothing if it breaks off, and it replaces only tables that such a script has made.`,
		Example: "  " + p.Name + " rows sql | sqlite3 " + p.dirName() + ".db\n  " + p.Name + " rows sql accounts --backup monday.qbk | psql reports",
		RunE: func(cmd *cobra.Command, tables []string) error {
			flags := cmd.Flags()
			switch {
			case flags.Changed("backup") && source == "":
				return failure.Usage("--backup is empty")
			case source == "" && slices.ContainsFunc([]string{"until", "history", acceptSuspectFlag, "temp-dir"}, flags.Changed):
				return failure.Usage("--until, --history, --%s and --temp-dir need --backup", acceptSuspectFlag)
			case source == "":
				query, _ := json.Marshal(map[string][]string{"tables": tables}) // strings always have JSON
				return p.listRows(cmd.Context(), nodes, sqlScript, query)
			}
			screen.KeepPrivateIfNew(p.Out)
			return p.withBackup(cmd, source, backup, func(ctx context.Context, config node.Config, file io.Reader, meter *progress.Meter) error {
				return node.ExportSQL(p.Service, config, file, &screen.InterruptibleWriter{Context: ctx, To: p.MeteredOutput(meter, "writing rows")}, tables...)
			})
		},
	}
	settings.PathVar(cmd.Flags(), &source, "backup", "read this backup file, or this location of regular backups, instead of the cluster")
	backup.addTo(cmd, "print")
	backup.addSuspectFlag(cmd)
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	return cmd
}

func (p *program) tablesRowsCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "tables",
		Short: "List the tables, with their fields, indexes and totals",
		Args:  settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := nodes.SendRows(cmd.Context(), remote.RowsPost{Route: remote.TablesRoute})
			if err != nil {
				return err
			}
			if nodes.Output.Value != screen.Table {
				return failure.OfOutput(printJSON(p.Out, answer))
			}
			return p.printTables(answer)
		},
	}
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	return cmd
}

// printTables prints the response of GET /v1/tables.
func (p *program) printTables(answer []byte) error {
	var list struct {
		Tables  []string
		Details map[string]rowtool.TableDetails
	}
	if err := json.Unmarshal(answer, &list); err != nil {
		return failure.New("the list of tables cannot be read: %v", err)
	}
	cell := func(names []string) string { return cmp.Or(screen.Escape(strings.Join(names, ",")), "-") }
	namesOf := func(indexes []rowtool.IndexDetails) (names []string) {
		for _, x := range indexes {
			names = append(names, x.Name)
		}
		return names
	}
	w := tabwriter.NewWriter(p.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TABLE\tINDEXES\tTOTALS\tKEY\tROW")
	for _, name := range list.Tables {
		d := list.Details[name]
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", screen.Escape(name), cell(namesOf(d.Indexes)), cell(namesOf(d.Totals)), cell(d.KeyFields), cell(d.RowFields))
	}
	return failure.OfOutput(w.Flush())
}
