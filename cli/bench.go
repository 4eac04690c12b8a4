package cli

import (
	"bytes"
	"context"
	"errors"
	"os"
	"reflect"
	"slices"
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
	"github.com/quorate/quorate/internal/ops/loadgen"
	"github.com/quorate/quorate/respapi"
)

// codeMissed is the code of a run that missed an objective.
const codeMissed quorate.Code = "slo_missed"

// benchCommand returns the command that measures a cluster with package loadgen.
func (p *program) benchCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	load := &loadgen.Config{Service: p.Service, ValueSize: 1, Dial: p.Network.Dial, Sleep: p.sleep}
	load.Redis = slices.ContainsFunc(p.table.Commands, func(c respapi.Command) bool { return c.Name == "SET" })
	proto := settings.OneOf(loadgen.Go, loadgen.HTTP, loadgen.RESP, loadgen.Go)
	var svg string
	hasMix := loadgen.HasMix(p.Service)
	example := p.exampleLoad()

	atRate := ` --rate 5000 --duration 1m --slo "p99<10ms,errors<0.1%"`
	mix, examples := "", "  "+screen.TypedExample(p.Name+" bench --call", example)+atRate
	if hasMix {
		mix = `
--mix writes only keys that begin with ` + loadgen.KeyPrefix + ` and leaves them after the run, unless
--clean deletes them, together with those of earlier runs.
`
		examples = "  " + p.Name + ` bench --mix "put=50,get=50"` + " --proto resp --pipeline 16\n" +
			"  " + p.Name + " bench" + atRate
	}
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the throughput and latency of a cluster",
		Long: `Measure the throughput and latency of a cluster.

With --rate, calls follow a schedule that does not wait for replies (an open
loop). Latency is measured from when a call was due, as users experience it. Without
--rate, each client waits for a reply before its next call (a closed
loop). This finds the maximum throughput.
` + mix + `
--call makes a call of your own, such as "` + example + `", where
` + loadgen.Placeholder + ` is a random number below --key-space. Multiple calls have equal weight.
Their writes are not cleaned up: use a cluster whose data you do not need.

--addr takes Redis addresses for --proto resp and go (default ` + settings.DefaultRESP + `),
and HTTP addresses for http (default ` + settings.DefaultHTTP + `). Clients are spread over
them. With resp and http, each client has its own connection and does not
retry. With go, they share a Go client for each address, which retries until
--timeout. Failed calls are counted and do not end the run. A query that finds
nothing does not count as failed.

-o hgrm prints the latency distribution for the HdrHistogram plotter.
Exit codes: 8 if an --slo was missed, 130 if interrupted (partial results
are printed first).`,
		Example: examples,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			load.Proto = proto.Value
			if len(load.Calls) > 0 && cmd.Flags().Changed("mix") {
				return failure.Usage("use either --call or --mix")
			}
			if len(load.Calls) == 0 && !hasMix {
				return failure.Usage("--call is missing: say what to call, such as %s", screen.TypedExample("--call", example))
			}
			if load.Proto == loadgen.HTTP {
				if err := checkHTTPLoad(cmd, nodes, load); err != nil {
					return err
				}
			}
			return p.bench(cmd.Context(), nodes, load, svg)
		},
	}

	nodes.AddTo(cmd)
	nodes.StaleFlag(cmd)
	nodes.Output = settings.OneOf(loadgen.Table, loadgen.Table, loadgen.JSON, loadgen.CSV, loadgen.HGRM)
	flags := cmd.Flags()
	flags.Lookup("addr").Usage = "addresses of nodes for --proto"
	flags.Lookup("timeout").Usage = "how long a call may take before it counts as failed"
	flags.Lookup("output").Usage = "output format"
	flags.Var(&proto, "proto", "protocol: a Go client, the Redis protocol or HTTP")
	flags.Uint64Var(&load.Rate, "rate", 0, "total calls per second across all clients; 0 for no limit")
	flags.Uint64Var(&load.Clients, "clients", 64, "number of clients")
	flags.Uint64Var(&load.Pipeline, "pipeline", 1, "calls in flight per client; not supported with http")
	flags.DurationVar(&load.Duration, "duration", 10*time.Second, "how long to measure")
	flags.DurationVar(&load.Warmup, "warmup", time.Second, "how long to run before measuring")
	flags.StringArrayVar(&load.Calls, "call", nil, "an operation and its arguments, with "+loadgen.Placeholder+" for a random number; may be repeated")
	flags.Uint64Var(&load.KeySpace, "key-space", 100_000, "number of distinct keys or random numbers")
	flags.Uint64Var(&load.Seed, "seed", 0, "random seed; 0 picks a new seed for each run")
	flags.StringSliceVar(&load.SLO, "slo", nil, "objectives, such as p99<10ms, mean<2ms, max<1s, errors<0.1% or rate>10000")
	settings.PathVar(flags, &svg, "svg", "write a chart of latency by percentile to this file")
	if hasMix {
		flags.StringSliceVar(&load.Mix, "mix", []string{"put"}, "operations with weights, such as put=50,get=50; put, get and inc")
		load.ValueSize = 8
		flags.Var((*settings.ByteSize)(&load.ValueSize), "value-size", "value size, such as 100 or 4KiB")
		flags.BoolVar(&load.Clean, "clean", false, "delete all keys that begin with "+loadgen.KeyPrefix+" at the end; not supported with http")
	}
	return cmd
}

// exampleLoad returns a call for --call.
func (p *program) exampleLoad() string {
	op := p.exampleOperation()
	words := exampleOf(op)
	for i, a := range bridge.Operation(op).Signature().Arguments()[:len(words)] {
		if a.Type.Kind() == reflect.String {
			words[i] += "-" + loadgen.Placeholder
			break
		}
	}
	return strings.Join(append([]string{op.Name()}, words...), " ")
}

// checkHTTPLoad refuses flags that HTTP does not have, and sets the addresses.
func checkHTTPLoad(cmd *cobra.Command, nodes *remote.Flags, load *loadgen.Config) error {
	for _, flag := range []struct {
		name  string
		given bool
	}{
		{"pipeline", load.Pipeline > 1},
		{"clean", load.Clean},
	} {
		if flag.given {
			return failure.Usage("--%s cannot be used with --proto http", flag.name)
		}
	}
	if !cmd.Flags().Changed("addr") {
		nodes.Addrs = []string{settings.DefaultHTTP}
	}
	for i, text := range nodes.Addrs {
		nodes.Addrs[i] = strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
		if err := settings.CheckAddress(nodes.Addrs[i], settings.DefaultHTTP); err != nil {
			return failure.Usage("%v", err)
		}
	}
	return nil
}

// bench runs a load and prints the report. It fails if the run was interrupted, if no call was
// answered, or if an objective was missed.
func (p *program) bench(ctx context.Context, nodes *remote.Flags, config *loadgen.Config, svg string) error {
	if err := nodes.Check(); err != nil {
		return err
	}
	dialer := remote.NewDialer(nodes, func() {})
	config.Addrs, config.Login, config.Timeout, config.Stale = nodes.Addrs, nodes.Login, nodes.Timeout, time.Duration(nodes.Stale)
	config.Dial = dialer.Dial
	if config.Proto == loadgen.HTTP {
		dialer.TLS, config.Dial = nodes.TLS, dialer.Open
	}
	if screen.IsTerminal(p.Log) {
		config.Progress = p.Log
	}
	load, err := loadgen.New(*config)
	if err != nil {
		return failure.Usage("%v", err)
	}
	report, err := load.Run(ctx)
	if ctx.Err() == nil && (err != nil || report.Answered == 0) && dialer.WasDeferred() {
		if f := nodes.AskUnfounded(ctx); f != nil {
			return f
		}
	}
	switch {
	case ctx.Err() != nil && (err != nil || report.Elapsed == 0):
		return interrupted("interrupted before anything was measured")
	case err != nil:
		if e, ok := errors.AsType[*quorate.Error](err); ok {
			return failure.OfCall(e, false)
		}
		if f := dialer.Failure(p.Name); f != nil {
			return f
		}
		return failure.Unavailable(false, "%v", err)
	}
	if err := report.Write(p.Out, p.Log, nodes.Output.Value); err != nil {
		return failure.OfOutput(err)
	}
	if svg != "" && report.Answered > 0 {
		var picture bytes.Buffer
		if err := errors.Join(report.WriteSVG(&picture), os.WriteFile(svg, picture.Bytes(), 0o666)); err != nil {
			return failure.New("--svg: %v", err)
		}
	}
	if report.Interrupted {
		return interrupted("interrupted")
	}
	if config.Clean {
		if err := load.DeleteKeys(ctx); ctx.Err() != nil {
			return interrupted("interrupted")
		} else if err != nil {
			return failure.New("delete the keys: %v", err)
		}
	}
	if e, ok := errors.AsType[*quorate.Error](report.Err()); ok {
		return failure.OfCall(e, true)
	}
	if missed := report.Missed(); missed != "" {
		f := failure.New("missed: %s", missed)
		f.Code, f.Exit = codeMissed, failure.ExitSLOMissed
		return f
	}
	return nil
}

// interrupted returns the failure of a run that the user ended.
func interrupted(message string) *failure.Error {
	f := failure.New("%s", message)
	f.Exit = failure.ExitInterrupted
	return f
}
