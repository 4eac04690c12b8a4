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
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/loadgen"
	"github.com/quorate/quorate/respapi"
)

// codeMissed is the code of a run that missed an objective.
const codeMissed quorate.Code = "slo_missed"

// benchCommand returns the command that measures a cluster with package loadgen.
func (p *program) benchCommand() *cobra.Command {
	nodes := p.newClientFlags()
	load := &loadgen.Config{Service: p.service, ValueSize: 1, Dial: p.network.Dial, Sleep: p.sleep}
	load.Redis = slices.ContainsFunc(p.table.Commands, func(c respapi.Command) bool { return c.Name == "SET" })
	proto := oneOf(loadgen.Go, loadgen.HTTP, loadgen.RESP, loadgen.Go)
	var svg string
	hasMix := loadgen.HasMix(p.service)
	example := p.exampleLoad()

	atRate := ` --rate 5000 --duration 1m --slo "p99<10ms,errors<0.1%"`
	mix, examples := "", "  "+typedExample(p.name+" bench --call", example)+atRate
	if hasMix {
		mix = `
--mix writes only keys that begin with ` + loadgen.KeyPrefix + ` and leaves them after the run, unless
--clean deletes them, together with those of earlier runs.
`
		examples = "  " + p.name + ` bench --mix "put=50,get=50"` + " --proto resp --pipeline 16\n" +
			"  " + p.name + " bench" + atRate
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

--addr takes Redis addresses for --proto resp and go (default ` + defaultRESP + `),
and HTTP addresses for http (default ` + defaultHTTP + `). Clients are spread over
them. With resp and http, each client has its own connection and does not
retry. With go, they share a Go client for each address, which retries until
--timeout. Failed calls are counted and do not end the run. A query that finds
nothing does not count as failed.

-o hgrm prints the latency distribution for the HdrHistogram plotter.
Exit codes: 8 if an --slo was missed, 130 if interrupted (partial results
are printed first).`,
		Example: examples,
		GroupID: groupClient,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			load.Proto = proto.value
			if len(load.Calls) > 0 && cmd.Flags().Changed("mix") {
				return usage("use either --call or --mix")
			}
			if len(load.Calls) == 0 && !hasMix {
				return usage("--call is missing: say what to call, such as %s", typedExample("--call", example))
			}
			if load.Proto == loadgen.HTTP {
				if err := checkHTTPLoad(cmd, nodes, load); err != nil {
					return err
				}
			}
			return p.bench(cmd.Context(), nodes, load, svg)
		},
	}

	nodes.addTo(cmd)
	nodes.staleFlag(cmd)
	nodes.output = oneOf(loadgen.Table, loadgen.Table, loadgen.JSON, loadgen.CSV, loadgen.HGRM)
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
	pathVar(flags, &svg, "svg", "write a chart of latency by percentile to this file")
	if hasMix {
		flags.StringSliceVar(&load.Mix, "mix", []string{"put"}, "operations with weights, such as put=50,get=50; put, get and inc")
		load.ValueSize = 8
		flags.Var((*byteSize)(&load.ValueSize), "value-size", "value size, such as 100 or 4KiB")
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
func checkHTTPLoad(cmd *cobra.Command, nodes *clientFlags, load *loadgen.Config) error {
	for _, flag := range []struct {
		name  string
		given bool
	}{
		{"pipeline", load.Pipeline > 1},
		{"clean", load.Clean},
	} {
		if flag.given {
			return usage("--%s cannot be used with --proto http", flag.name)
		}
	}
	if !cmd.Flags().Changed("addr") {
		nodes.addrs = []string{defaultHTTP}
	}
	for i, text := range nodes.addrs {
		nodes.addrs[i] = strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
		if err := checkAddress(nodes.addrs[i], defaultHTTP); err != nil {
			return usage("%v", err)
		}
	}
	return nil
}

// bench runs a load and prints the report. It fails if the run was interrupted, if no call was
// answered, or if an objective was missed.
func (p *program) bench(ctx context.Context, nodes *clientFlags, config *loadgen.Config, svg string) error {
	if err := nodes.check(); err != nil {
		return err
	}
	dialer := newDialer(nodes, func() {})
	config.Addrs, config.Login, config.Timeout, config.Stale = nodes.addrs, nodes.login, nodes.timeout, time.Duration(nodes.stale)
	config.Dial = dialer.dial
	if config.Proto == loadgen.HTTP {
		dialer.tls, config.Dial = nodes.tls, dialer.open
	}
	if isTerminal(p.log) {
		config.Progress = p.log
	}
	load, err := loadgen.New(*config)
	if err != nil {
		return usage("%v", err)
	}
	report, err := load.Run(ctx)
	switch {
	case ctx.Err() != nil && (err != nil || report.Elapsed == 0):
		return interrupted("interrupted before anything was measured")
	case err != nil:
		if f := nodes.askUnfounded(ctx); f != nil {
			return f
		}
		if e, ok := errors.AsType[*quorate.Error](err); ok {
			return callFailure(e, false)
		}
		if f := dialer.failure(p.name); f != nil {
			return f
		}
		return unavailable(false, "%v", err)
	}
	if err := report.Write(p.out, p.log, nodes.output.value); err != nil {
		return printed(err)
	}
	if svg != "" && report.Answered > 0 {
		var picture bytes.Buffer
		if err := errors.Join(report.WriteSVG(&picture), os.WriteFile(svg, picture.Bytes(), 0o666)); err != nil {
			return failed("--svg: %v", err)
		}
	}
	if report.Interrupted {
		return interrupted("interrupted")
	}
	if config.Clean {
		if err := load.DeleteKeys(ctx); ctx.Err() != nil {
			return interrupted("interrupted")
		} else if err != nil {
			return failed("delete the keys: %v", err)
		}
	}
	if e, ok := errors.AsType[*quorate.Error](report.Err()); ok {
		return callFailure(e, true)
	}
	if missed := report.Missed(); missed != "" {
		f := failed("missed: %s", missed)
		f.Code, f.exit = codeMissed, exitSLOMissed
		return f
	}
	return nil
}

// interrupted returns the failure of a run that the user ended.
func interrupted(message string) *failure {
	f := failed("%s", message)
	f.exit = exitInterrupted
	return f
}
