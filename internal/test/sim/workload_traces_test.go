package sim_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/server"
)

// echoTrace returns the trace in its context.
type echoTrace struct{}

func (echoTrace) Apply(tx *quorate.Tx) (string, error) {
	return quorate.TraceParentOf(tx.Context()), nil
}

// sampler is an interceptor that sets the flags of each trace.
type sampler struct{ quorate.Executor }

func (s sampler) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = slices.Clone(calls)
	for i := range calls {
		if span, traced := strings.CutSuffix(calls[i].TraceParent, "-00"); traced {
			calls[i].TraceParent = span + "-01"
		}
	}
	return s.Executor.Execute(ctx, calls)
}

type tracedCall struct{ Got, Want string }

var traceCheck = newCheck(check[tracedCall]{
	name: "traced", promise: 6, rule: "an operation sees the trace of its own call, as the interceptor has left it",
	holds: func(e tracedCall) bool { return e.Got == e.Want },
	sound: tracedCall{}, broken: tracedCall{Want: "00-"},
})

// With this workload, the calls of all other workloads pass the interceptor too.
var _ = register(feature{
	name: "traces", class: classWorkload,
	parts: []quorate.Part{quorate.Write[echoTrace]("SIM.TRACE", "")},
	configure: func(_ *process, config *server.Config) {
		config.Wrap = func(next quorate.Executor) quorate.Executor { return sampler{next} }
	},
	run: func(a *actor) {
		for a.think(time.Second) {
			span := fmt.Sprintf("00-%032x-%016x", a.random.Uint64()|1, a.random.Uint64()|1)
			ctx := quorate.WithTraceParent(a.ctx, span+"-00")
			if got, err := quorate.Do(ctx, a.program().client, echoTrace{}, quorate.Wait(pick(a.random, 0, 0, time.Second))); err == nil {
				a.activate()
				traceCheck.on(a.simulation, tracedCall{got, span + "-01"})
			}
		}
	},
})
