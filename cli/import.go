package cli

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
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/text/progress"
)

func importCommand(p *process) *cobra.Command {
	nodes := p.newClientFlags()
	var keyPrefix string
	var leaseTTL positiveDuration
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
		Example: `  echo '{"key":"color","value":"green","ttl":60000}' | ` + p.name + " import -\n" +
			"  " + p.name + " import redis://10.0.0.9:6379\n" +
			"  etcdctl get --prefix '' -w json | " + p.name + " import -",
		GroupID: groupClient,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			from := words[0]
			if keyPrefix != "" && !dump.IsRedis(from) {
				return usage("--key-prefix is only for a Redis server")
			}
			s, err := nodes.open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.close()
			var meter *progress.Meter
			if typed, ok := p.in.(io.Writer); from != stdio || !ok || !isTerminal(typed) {
				meter = p.showProgress(cmd)
			}
			left := newOmissions(p, nodes, meter)
			report, err := importFrom(p, s, from, left, dump.Options{
				KeyPrefix: keyPrefix, LeaseTTL: time.Duration(leaseTTL),
				Database: nodes.database, NamesDatabase: cmd.Flags().Changed("db") || cmd.Flags().Changed(reservedPrefix+"db"),
			})
			meter.Stop()
			return reportImport(p, s, report, left, err)
		},
	}
	nodes.addTo(cmd)
	nodes.databaseFlag(cmd, "database for the keys of etcd, of /DATABASE, and of lines without the field db")
	cmd.Flags().StringVar(&keyPrefix, "key-prefix", "", "prefix to add to each key from Redis, such as db1:")
	cmd.Flags().Var(&leaseTTL, "lease-ttl", "time to live for etcd keys whose lease is not in the input")
	return cmd
}

// importFrom imports a file or a Redis server.
func importFrom(p *process, s *session, from string, left *omissions, options dump.Options) (dump.Report, error) {
	if dump.IsRedis(from) {
		options.Progress = func(done, total int64) { left.meter.SetKeys("importing", done, total) }
		return importTarget(s, left).ImportRedis(s.ctx, from, os.Getenv("REDISCLI_AUTH"), options)
	}
	file, err := p.openFile(s.ctx, from)
	if err != nil {
		return dump.Report{}, err
	}
	defer file.Close()
	options.Piped = !isRegular(file)
	return importTarget(s, left).Import(s.ctx, left.meter.Reader("importing", file), options)
}

// isRegular reports whether an input is a regular file or an object in S3, and not a pipe.
func isRegular(input io.Reader) bool {
	if file, ok := input.(fs.File); ok {
		info, err := file.Stat()
		return err == nil && info.Mode().IsRegular()
	}
	_, inS3 := input.(s3Object)
	return inS3
}

// reportImport prints the result of an import, or returns its failure.
func reportImport(p *process, s *session, report dump.Report, left *omissions, err error) error {
	var f *failure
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
			fmt.Fprintln(p.log, "warning:", warning)
		}
	case f != nil:
		f.Warning = strings.Join(warnings, "; ")
	case len(warnings) > 0:
		_ = json.NewEncoder(p.log).Encode(map[string]string{"warning": strings.Join(warnings, "; ")}) // there is nowhere else to report it
	}
	if f != nil {
		return f
	}
	_, err = fmt.Fprintln(p.out, report.Stored)
	return printed(err)
}

// importFailure returns the failure of an import that has ended early.
func importFailure(s *session, stored int, err error) *failure {
	stop, ok := errors.AsType[*dump.StopError](err)
	switch {
	case !ok && s.interrupt.Err() != nil:
		return failed("interrupted; the %d preceding keys were stored", stored)
	case !ok && stored == 0:
		return failed("%v", err)
	case !ok:
		return failed("%v; the %d preceding keys were stored", err, stored)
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
		return usage("%v; the preceding %s were stored", stop, unit)
	}
	f := s.outcome(true, call.Err)
	if f.exit != exitUnavailable { // then the cause is in what was sent
		f.Message = stop.Position.String() + ": " + f.Message
	}
	f.Message += "; " + before + " were stored"
	if f.mayHaveBeenApplied() || stop.Later {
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
func importTarget(s *session, left *omissions) dump.Cluster {
	ctx, cancel := context.WithTimeout(s.ctx, s.flags.timeout)
	defer cancel()
	limit, _ := s.client.SizeLimit(ctx) // without a node, the import fails and says where to resume
	target := dumpCluster(s, left)
	target.Executor = sizedClient{s.client, bridge.WithSizeLimit(s.client.Service(), limit)}
	return target
}
