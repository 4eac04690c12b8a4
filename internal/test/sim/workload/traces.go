package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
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

var traceCheck = feature.NewCheck(feature.Check[tracedCall]{
	Name: "traced", Promise: 6, Rule: "an operation sees the trace of its own call, as the interceptor has left it",
	Holds: func(e tracedCall) bool { return e.Got == e.Want },
	Sound: tracedCall{}, Broken: tracedCall{Want: "00-"},
})

// With this workload, the calls of all other workloads pass the interceptor too.
var _ = feature.Register(feature.Feature{
	Name: "traces", Class: feature.ClassWorkload,
	Parts: []quorate.Part{quorate.Write[echoTrace]("SIM.TRACE", "")},
	Configure: func(_ *world.Process, config *server.Config) {
		config.Wrap = func(next quorate.Executor) quorate.Executor { return sampler{next} }
	},
	Run: func(a *feature.Actor) {
		for a.Think(time.Second) {
			span := fmt.Sprintf("00-%032x-%016x", a.Random.Uint64()|1, a.Random.Uint64()|1)
			ctx := quorate.WithTraceParent(a.Ctx, span+"-00")
			if got, err := quorate.Do(ctx, a.Program().Client, echoTrace{}, quorate.Wait(draw.Pick(a.Random, 0, 0, time.Second))); err == nil {
				a.Activate()
				traceCheck.On(a.World, tracedCall{got, span + "-01"})
			}
		}
	},
})
