package cli_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/kvcli"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func runWith(t *testing.T, options []cli.Option, args ...string) result {
	var out, log bytes.Buffer
	exit := cli.Run(testkit.Context(t), tickets, args, strings.NewReader(""), &out, &log, options...)
	return result{exit, out.String(), log.String()}
}

func listeners(names ...string) (options []cli.Option) {
	for _, name := range names {
		options = append(options, cli.Listener(server.Listener{Name: name, Addr: "127.0.0.1:1",
			Serve: func(context.Context, net.Listener, *node.Node) error { return errors.New("broken") }}))
	}
	return options
}

func TestListener_InvalidName(t *testing.T) {
	for names, want := range map[string]string{
		"http": "serve already has the flag --http", "help": "--help", "config": "--config", "addr": "the variable TICKETS_ADDR",
		"a a": "another listener or flag has that name", "my--port": "letters and digits", "quorate-port": "is for built-in flags",
		"a-b a_b": "another listener or flag has that name", "data_dir": "serve already has the flag --data-dir", "http-addr": "TICKETS_HTTP_ADDR",
	} {
		if got := runWith(t, listeners(strings.Fields(names)...), "serve"); got.exit != 2 || !strings.Contains(got.log, want) {
			t.Errorf("%s: %+v, want %q", names, got, want)
		}
	}
}

func TestListener_Settings(t *testing.T) {
	check := func(exit int, want string, args ...string) {
		t.Helper()
		args = append([]string{"config", "check", "--data-dir=data", "--http=127.0.0.1:2", "--peer=127.0.0.1:3"}, args...)
		if got := runWith(t, listeners("grpc"), args...); got.exit != exit || !strings.Contains(got.out+got.log, want) {
			t.Errorf("%s: %+v, want %q", args, got, want)
		}
	}
	check(0, "grpc: 127.0.0.1:4 # ", "--config", mustWrite(t, "node.yaml", "grpc: 127.0.0.1:4"))
	check(0, `grpc: "" # --grpc`, "--grpc=")
	check(0, "grpc: 127.0.0.1:3 # --grpc", "--grpc=127.0.0.1:3") // it shares the peer port
	check(2, "are the same port", "--grpc=127.0.0.1:2")
	check(2, `--grpc: address "4"`, "--grpc=4")
	check(2, "--grpc :4 is not on loopback", "--grpc=:4")
	check(2, "that port has no login", "--grpc=:4", "--resp-password-file", mustWrite(t, "password", "a long password"))
	check(0, "--grpc", "--grpc=:4", "--insecure")
	t.Setenv("TICKETS_GRPC", "127.0.0.1:5")
	check(0, "grpc: 127.0.0.1:5 # $TICKETS_GRPC")
}

func TestFlags_InvalidName(t *testing.T) {
	for name, want := range map[string]string{
		"join": "serve already has the flag --join", "timeout": "the variable TICKETS_TIMEOUT",
		"web": "another listener or flag has that name", "zone file": "letters and digits",
	} {
		own := new(flag.FlagSet)
		own.String(name, "", "")
		got := runWith(t, append(listeners("web"), cli.Flags(own)), "serve")
		if got.exit != 2 || !strings.Contains(got.log, "in cli.Flags: ") || !strings.Contains(got.log, want) {
			t.Errorf("%s: %+v, want %q", name, got, want)
		}
	}
}

func TestFlags_AreSettings(t *testing.T) {
	own := new(flag.FlagSet)
	zone, every, short := own.String("zone-file", "", "zone file"), own.Duration("every", time.Minute, ""), own.Bool("h", false, "")
	options := []cli.Option{cli.Flags(own)}
	check := []string{"config", "check", "--data-dir=data", "--http=127.0.0.1:2", "--peer=127.0.0.1:3"}
	t.Setenv("TICKETS_ZONE_FILE", "zone.txt")
	got := runWith(t, options, append(check, "--h", "--config", mustWrite(t, "node.yaml", "every: 2d"))...)
	if values := fmt.Sprintln(*zone, *every, *short); got.exit != 0 || values != "zone.txt 48h0m0s true\n" {
		t.Errorf("%+v, with the values %s", got, values)
	}
	if got := runWith(t, options, append(check, "--every=often")...); got.exit != 2 || !strings.Contains(got.log, "--every") {
		t.Errorf("an invalid value: %+v", got)
	}
	for _, command := range []string{"serve", "dev"} {
		if got := runWith(t, options, command, "--help"); !strings.Contains(got.out, "zone file [$TICKETS_ZONE_FILE]") {
			t.Errorf("the help of %s lacks the flag: %+v", command, got)
		}
	}
}

func TestOwnCode_Fails(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	task := []cli.Option{cli.Task(func(context.Context, *node.Node) error { return errors.New("broken") })}
	for _, c := range []struct {
		options    []cli.Option
		flag, want string
	}{
		{listeners("grpc"), "--grpc=" + listen(t).Addr().String(), "; choose another with --grpc\n"},
		{listeners("grpc"), "--grpc=127.0.0.1:0", "listener grpc: broken"},
		{task, "--resp=", "task 1: broken"},
	} {
		got := runWith(t, c.options, "dev", "--data-dir", t.TempDir(), "--http=127.0.0.1:0", "--resp=", "--peer", nobody(t), c.flag)
		lastLine := got.log[strings.LastIndex(strings.TrimSuffix(got.log, "\n"), "\n")+1:]
		if got.exit != 1 || !strings.Contains(lastLine, c.want) {
			t.Errorf("%+v, want %q in the last line", got, c.want)
		}
	}
}

// renaming fails a call with its name and the inner error.
type renaming struct {
	quorate.Executor
	name string
}

func (r renaming) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeConflict, "%s(%v)", r.name, r.Executor.Execute(ctx, calls)[0].Err)}}
}

func TestWrap_FirstOptionIsOutermost(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	wrap := func(name string) cli.Option {
		return cli.Wrap(func(next quorate.Executor) quorate.Executor { return renaming{next, name} })
	}
	call := cli.Task(func(ctx context.Context, n *node.Node) error {
		if err := n.Ready(ctx); err != nil {
			return err
		}
		return errors.New(runWith(t, nil, "txn", "{}", "--addr", n.Self().RESP).log)
	})
	got := runWith(t, []cli.Option{wrap("outer"), wrap("inner"), call}, "dev", "--data-dir", t.TempDir(), "--http=127.0.0.1:0", "--resp=127.0.0.1:0", "--peer", nobody(t))
	if !strings.Contains(got.log, "outer(inner(") {
		t.Errorf("%+v", got)
	}
}

func TestMissingOption_IsNamed(t *testing.T) {
	node := "--data-dir " + t.TempDir() + " --http 127.0.0.1:1 --peer 127.0.0.1:2 --alone "
	const forS3, forKV = "cli.Main(service, s3cli.Option())", "cli.Main(service, kvcli.Option())"
	for line, want := range map[string]string{
		"serve " + node + "--backup-to s3://b/p": forS3, "serve " + node + "--restore s3://b/p": forS3,
		"config check " + node + "--backup-to s3://b/p": forS3, "config check " + node + "--restore s3://b/p/a.qbk": forS3,
		"restore s3://b/p --data-dir d": forS3, "restore s3://b/a.qbk --until 5 --data-dir d": forS3, "backup verify s3://b": forS3,
		"backup list s3://b": forS3, "backup log s3://b": forS3, "backup rows s3://b/p": forS3, "upgrade check s3://b/p": forS3, "rows restore s3://b/a": forS3,
		"export -": forKV, "import - --addr a:1": forKV, "quorate-demo": forKV,
	} {
		var log strings.Builder
		exit := cli.Run(testkit.Context(t), orders, strings.Fields(line), nil, &log, &log)
		if startsNode := strings.Contains(line, node); exit == 0 || startsNode && exit != 2 || !strings.Contains(log.String(), want) {
			t.Errorf("%s: exit %d: %s", line, exit, &log)
		}
	}
	if got := runWith(t, []cli.Option{kvcli.Option()}, "version"); got.exit != 2 || !strings.Contains(got.log, "includes kv.Service") {
		t.Errorf("the option without the service: %+v", got)
	}
}
