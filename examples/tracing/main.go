// Command tracing is a service whose calls appear in OpenTelemetry: one span on the node that receives a call, and one
// inside the operation, on the leader.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
)

var next = quorate.NewCounters[string]("next")

// Take takes the next ticket of a queue.
type Take struct{ Queue string }

// Apply implements quorate.Command.
func (t Take) Apply(tx *quorate.Tx) (int64, error) {
	span := startOperationSpan(tx.Context())
	defer span.End()
	ticket := next.Add(tx, t.Queue, 1)
	tx.Log().Info("took a ticket", "ticket", ticket)
	return ticket, nil
}

var service = quorate.Define("tracing", next, quorate.Write[Take]("TAKE", "Take a ticket."))

func main() { os.Exit(run()) }

// run uses cli.Run, because cli.Main would exit before the last spans are sent.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exporter, err := otlptracehttp.New(ctx) // it reads OTEL_EXPORTER_OTLP_ENDPOINT
	if err != nil {
		log.Print(err)
		return 1
	}
	// The batcher sends in the background. All commands would wait for an exporter that sends when a span ends.
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	otel.SetTracerProvider(provider)

	code := cli.Run(ctx, service, os.Args[1:], os.Stdin, os.Stdout, os.Stderr, cli.Wrap(withSpans))

	flushing, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := provider.Shutdown(flushing); err != nil {
		log.Print("send the last spans: ", err)
	}
	return code
}
