package kvcommands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/text/progress"
)

func importCommand(p *process.Process) *cobra.Command {
	nodes := p.NewClientFlags()
	var keyPrefix string
	var leaseTTL settings.PositiveDuration
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import keys from JSON lines, a Redis server or etcd",
		Long: `Import keys from JSON lines as written by export, or from the output of
etcdctl get -w json. Use - for standard input.

redis://USER@HOST:PORT imports a Redis server or its whole cluster (rediss: with TLS), with
its password in the variable REDISCLI_AUTH. Each database keeps its number. With /DATABASE
after the address, only that database is imported. --db gives it another number, and so does
--key-prefix, with which the default is 0.

An etcd key with a lease needs --lease-ttl, or the output of
etcdctl lease timetolive ID -w json before the keys.

The command reports each key that it cannot store, continues with the others, and exits with
an error. An invalid line stops it immediately. Each line takes effect once, even if nodes
or connections fail. After an error, all lines can be imported again.`,
		Example: `  echo '{"key":"color","value":"green","ttl":60000}' | ` + p.Name + " import -\n" +
			"  " + p.Name + " import redis://10.0.0.9:6379\n" +
			"  etcdctl get --prefix '' -w json | " + p.Name + " import -",
		GroupID: process.GroupClient,
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			from := words[0]
			if keyPrefix != "" && !dump.IsRedis(from) {
				return failure.Usage("--key-prefix is only for a Redis server")
			}
			s, err := nodes.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.Close()
			var meter *progress.Meter
			if typed, ok := p.In.(io.Writer); from != settings.Stdio || !ok || !screen.IsTerminal(typed) {
				meter = p.ShowProgress(cmd)
			}
			left := newOmissions(p, nodes, meter)
			report, err := importFrom(p, s, from, left, dump.Options{
				KeyPrefix: keyPrefix, LeaseTTL: time.Duration(leaseTTL),
				Database: nodes.Database, NamesDatabase: cmd.Flags().Changed("db") || cmd.Flags().Changed(settings.ReservedPrefix+"db"),
			})
			meter.Stop()
			return reportImport(p, s, report, left, err)
		},
	}
	nodes.AddTo(cmd)
	nodes.DatabaseFlag(cmd, "database for the keys of etcd, of /DATABASE, and of lines without the field db")
	cmd.Flags().StringVar(&keyPrefix, "key-prefix", "", "prefix to add to each key from Redis, such as db1:")
	cmd.Flags().Var(&leaseTTL, "lease-ttl", "time to live for etcd keys whose lease is not in the input")
	return cmd
}

// importFrom imports a file or a Redis server.
func importFrom(p *process.Process, s *remote.Session, from string, left *omissions, options dump.Options) (dump.Report, error) {
	if dump.IsRedis(from) {
		options.Progress = func(done, total int64) { left.meter.SetKeys("importing", done, total) }
		return importTarget(s, left).ImportRedis(s.Context, from, os.Getenv("REDISCLI_AUTH"), options)
	}
	file, err := p.OpenFile(s.Context, from)
	if err != nil {
		return dump.Report{}, err
	}
	defer file.Close()
	options.Piped = !isRegular(file)
	return importTarget(s, left).Import(s.Context, left.meter.Reader("importing", file), options)
}

// isRegular reports whether an input is a regular file or an object in S3, and not a pipe.
func isRegular(input io.Reader) bool {
	if file, ok := input.(fs.File); ok {
		info, err := file.Stat()
		return err == nil && info.Mode().IsRegular()
	}
	_, inS3 := input.(process.S3Object)
	return inS3
}

// reportImport prints the result of an import, or returns its failure.
func reportImport(p *process.Process, s *remote.Session, report dump.Report, left *omissions, err error) error {
	var f *failure.Error
	switch {
	case err != nil:
		f = importFailure(s, report.Stored, err)
		left.addTo(f)
	case left.count > 0:
		f = left.failure(fmt.Sprintf("the import is incomplete: %d stored", report.Stored))
	}
	warnings := report.Warnings
	if report.Expired > 0 {
		warnings = append(warnings, fmt.Sprintf("keys, or parts of large keys, that are not stored because they have expired or were deleted: %d", report.Expired))
	}
	switch {
	case !left.asJSON:
		for _, warning := range warnings {
			fmt.Fprintln(p.Log, "warning:", warning)
		}
	case f != nil:
		f.Warning = strings.Join(warnings, "; ")
	case len(warnings) > 0:
		_ = json.NewEncoder(p.Log).Encode(map[string]string{"warning": strings.Join(warnings, "; ")}) // there is nowhere else to report it
	}
	if f != nil {
		return f
	}
	_, err = fmt.Fprintln(p.Out, report.Stored)
	return failure.OfOutput(err)
}

// importFailure returns the failure of an import that has ended early.
func importFailure(s *remote.Session, stored int, err error) *failure.Error {
	stop, ok := errors.AsType[*dump.StopError](err)
	switch {
	case !ok && s.Interrupt.Err() != nil:
		return failure.New("interrupted; the %d preceding keys were stored", stored)
	case !ok && stored == 0:
		return failure.New("%v", err)
	case !ok:
		return failure.New("%v; the %d preceding keys were stored", err, stored)
	}
	unit, before := "keys", fmt.Sprintf("the %d preceding keys", stored)
	switch {
	case stop.Object > 0:
		unit, before = "objects", fmt.Sprintf("the objects before %d", stop.Object)
	case stop.Line > 0:
		unit, before = "lines", fmt.Sprintf("the lines before %d", stop.Line)
	}
	call, ok := errors.AsType[*dump.CallError](err)
	if !ok {
		return failure.Usage("%v; the preceding %s were stored", stop, unit)
	}
	f := s.Outcome(true, call.Err)
	if f.Exit != failure.ExitUnavailable { // then the cause is in what was sent
		f.Message = stop.Position.String() + ": " + f.Message
	}
	f.Message += "; " + before + " were stored"
	if f.MayHaveBeenApplied() || stop.Later {
		// Not only the later ones: a line that adds to a list would add its elements twice.
		f.Message += ", and later ones may be: import all " + unit + " again"
	}
	return f
}

// sizedClient is a client whose service has the size limit of the node.
type sizedClient struct {
	quorate.Executor
	service *quorate.Service
}

// Service implements quorate.Executor.
func (c sizedClient) Service() *quorate.Service { return c.service }

// importTarget returns the cluster for an import, which divides its input by the size limit.
func importTarget(s *remote.Session, left *omissions) dump.Cluster {
	ctx, cancel := context.WithTimeout(s.Context, s.Flags.Timeout)
	defer cancel()
	limit, _ := s.Client.SizeLimit(ctx) // without a node, the import fails and says where to resume
	target := dumpCluster(s, left)
	target.Executor = sizedClient{s.Client, bridge.WithSizeLimit(s.Client.Service(), limit)}
	return target
}
