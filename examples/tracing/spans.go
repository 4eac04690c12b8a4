package main

import (
	"context"
	"slices"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorate/quorate"
)

var tracer = otel.Tracer("github.com/quorate/quorate/examples/tracing")

// extract returns a context whose parent span is a traceparent, which may be empty.
func extract(ctx context.Context, traceparent string) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": traceparent})
}

// inject returns the traceparent of the span in a context.
func inject(ctx context.Context) string {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier["traceparent"]
}

// startOperationSpan starts a span inside an operation, from the context of its Tx or View.
func startOperationSpan(ctx context.Context) trace.Span {
	_, span := tracer.Start(extract(ctx, quorate.TraceParentOf(ctx)), "run "+quorate.OperationOf(ctx))
	span.SetAttributes(attribute.String("quorate.call_id", string(quorate.CallIDOf(ctx))))
	return span
}

// traced is an interceptor that puts a span around each call of the APIs.
type traced struct{ quorate.Executor }

func withSpans(next quorate.Executor) quorate.Executor { return traced{next} }

// Execute implements quorate.Executor. Calls of different callers arrive together, so each has its own parent.
func (t traced) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = slices.Clone(calls)
	spans := make([]trace.Span, len(calls))
	for i, call := range calls {
		inner, span := tracer.Start(extract(ctx, call.TraceParent), call.Name, trace.WithSpanKind(trace.SpanKindServer))
		spans[i] = span
		calls[i].TraceParent = inject(inner)
	}
	replies := t.Executor.Execute(ctx, calls)
	for i, span := range spans {
		if err := replies[i].Err; err != nil {
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
	return replies
}
