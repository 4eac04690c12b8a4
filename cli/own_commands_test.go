package cli_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/inmem"
)

// takeAll is a command that takes a ticket of each queue in its words.
func takeAll(usage string) cli.Option {
	flags := new(flag.FlagSet)
	label := flags.String("timeout", "", "text before each number")
	flags.Bool("h", false, "")
	return cli.Command(usage, "Take a ticket of each queue. It prints the numbers.", flags,
		func(ctx context.Context, cluster quorate.Executor, given cli.Invocation) error {
			for _, queue := range given.Args {
				if queue == "broken" {
					return errors.New("the queue is broken")
				}
				number, err := quorate.Do(ctx, cluster, Take{Queue: queue})
				if err != nil {
					return fmt.Errorf("queue %s: %w", queue, err)
				}
				fmt.Fprint(given.Out, *label, number, " ")
			}
			return nil
		})
}

func TestCommand_RunsWithAConnectedExecutor(t *testing.T) {
	t.Setenv("TICKETS_ADDR", mustServe(t, inmem.New(tickets)))
	refusing := mustServe(t, &fake{service: tickets, reply: refusing(quorate.CodeConflict, false, "closed")})
	for _, c := range []struct {
		line string
		exit int
		want string
	}{
		{"init a a -5", 0, "1 2 1 "},
		{"init b --timeout # --quorate-timeout 1m", 0, "#1 "},
		{"init", 2, "QUEUE is missing; usage: "},
		{"init a --nonsense", 2, "unknown flag"},
		{"init c broken", 1, "1 the queue is broken\n"},
		{"init a --addr " + refusing, 6, "queue a: closed\n"},
		{"init a --addr " + nobody(t), 4, "nothing answers at"},
		{"one a b", 2, `unexpected argument "b"`},
		{"one", 0, ""},
		{"--help", 0, "Commands of this program:\n  init        Take a ticket of each queue\n"},
		{"init -h", 0, "time limit of each call [$TICKETS_TIMEOUT]"},
		{"quorate-init --help", 0, "Found a new cluster"},
		{"man", 0, "It prints the numbers."},
	} {
		got := runWith(t, []cli.Option{takeAll("init QUEUE..."), takeAll("one [QUEUE]")}, strings.Fields(c.line)...)
		if got.exit != c.exit || !strings.Contains(got.out+got.log, c.want) {
			t.Errorf("%s: %+v, want exit code %d and %q", c.line, got, c.exit, c.want)
		}
	}
	t.Setenv("TICKETS_OUTPUT", "json")
	if got := runWith(t, []cli.Option{takeAll("all QUEUE")}, "all", "a", "--addr", refusing); got.log != `{"error":"queue a: closed","code":"conflict"}`+"\n" {
		t.Errorf("the error of several calls must have no outcome: %+v", got)
	}
}

func TestCommand_InvalidName_StopsTheProgram(t *testing.T) {
	for _, usage := range []string{"take QUEUE", "serve", "help", "", "quorate-init", "-x"} {
		if got := runWith(t, []cli.Option{takeAll(usage)}, "version"); got.exit != 2 || !strings.Contains(got.log, "in cli.Command: ") {
			t.Errorf("%q: %+v", usage, got)
		}
	}
}
