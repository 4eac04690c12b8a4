package cli

import (
	"context"
	"encoding"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/kvcommands"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/loadgen"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/jsonschema"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

// programService is the service of cmd/quorate.
var programService = quorate.Define(redis.Service.Name(), redis.Service, lease.Service)

// The list has what scripts and clients of the program quorate rely on.
// Add a request for each new route to routeRequests, so that the list of the next release has it.
func TestReleased_List(t *testing.T) {
	l := &surface{t: t}
	root := wholeProgram(programService).rootCommand()
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	root.InitDefaultVersionFlag()
	l.command(root)
	l.configKeys(root)
	l.codes()
	l.operations()
	// These types have fields that the answers of a healthy node leave out.
	for name, v := range map[string]any{
		"status": node.Status{}, "backup": node.BackupInfo{}, "recover": node.Recovery{}, "members": memberList{},
		"bench": loadgen.Report{}, "top": monitor.View{}, "verify": node.Verification{}, "error": failure.Problem{},
		"upgrade": node.Upgrade{}, "backup list": backup.History{}, "import left_out": kvcommands.Omission{}, "lineage": node.Ancestor{},
	} {
		l.typeFields("json "+name+" ", reflect.TypeOf(v))
	}
	httpAddr, respAddr := startDev(t)
	l.routes(httpAddr)
	l.redisCommands(respAddr)
	l.redisInfo(respAddr)
	testkit.KeepsReleased(t, l.lines)
	l.keepsFlagsWithoutVariables()
}

// keepsFlagsWithoutVariables checks the flags whose lines are accepted breaks because they have lost their variables.
func (l *surface) keepsFlagsWithoutVariables() {
	breaks, err := os.ReadFile(filepath.Join("testdata", "breaks.txt"))
	if err != nil {
		l.t.Fatal(err)
	}
	for line := range strings.Lines(string(breaks)) {
		flag, _, hadVariable := strings.Cut(line, " $QUORATE_")
		if hadVariable && !strings.HasPrefix(flag, "flag quorate exec ") && !slices.Contains(l.lines, flag) {
			l.t.Errorf("released, and now gone or changed: %s", flag)
		}
	}
}

// A flag of the command of an operation takes its name from a field of a user's operation, which becomes --arg-NAME.
func TestReleased_NewClientFlagsHaveTheReservedPrefix(t *testing.T) {
	released := []string{"addr", "timeout", "output", "secret-file", "tls-ca", "username", "password-file", "id", "stale"}
	if !slices.Equal(clientFlagNames, released) {
		t.Errorf("the flags that keep their names are %q, want %q", clientFlagNames, released)
	}
	for _, cmd := range wholeProgram(programService).rootCommand().Commands() {
		if cmd.GroupID != process.GroupOperations {
			continue
		}
		for _, flags := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
			flags.VisitAll(func(f *pflag.Flag) {
				if !settings.IsArgument(f) && !slices.Contains(released, f.Name) && !strings.HasPrefix(f.Name, "quorate-") {
					t.Errorf("--%s of %s would take its name from a field of a user's operation: call it --quorate-%[1]s", f.Name, cmd.Name())
				}
			})
		}
	}
}

// A flag of serve or dev without a dash would take its name from a listener of a user's program.
func TestReleased_NewServerFlagsHaveADash(t *testing.T) {
	released := []string{"http", "resp", "peer", "advertise", "name", "insecure", "join", "alone", "restore", "config"}
	p := wholeProgram(programService)
	for _, cmd := range []*cobra.Command{p.serveCommand(), p.devCommand()} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !strings.Contains(f.Name, "-") && !slices.Contains(released, f.Name) {
				t.Errorf("--%s of %s may be the name of a listener: give it a name with a dash", f.Name, cmd.Name())
			}
		})
	}
}

// surface collects the lines of the list.
type surface struct {
	t     *testing.T
	lines []string
}

func (l *surface) add(format string, args ...any) {
	l.lines = append(l.lines, strings.TrimSpace(fmt.Sprintf(format, args...)))
}

var variableInHelp = regexp.MustCompile(`\[\$(\w+)\]$`)

// command adds a command with its words, flags, variables and subcommands.
func (l *surface) command(cmd *cobra.Command) {
	path := cmd.CommandPath()
	words, required := strings.Fields(cmd.Use)[1:], 0
	for i, word := range words {
		l.add("command %s: word %d %s", path, i+1, word)
		if !strings.HasPrefix(word, "[") {
			required++
		}
	}
	l.add("command %s: requires %d words", path, required)
	for _, alias := range cmd.Aliases {
		l.add("command %s: alias %s", path, alias)
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		flag, kind := fmt.Sprintf("flag %s --%s:", path, f.Name), f.Value.Type()
		if c, ok := f.Value.(*settings.Choice); ok {
			kind = "choice"
			for _, word := range c.Words {
				l.add("%s choice %s", flag, word)
			}
		}
		variable := ""
		if found := variableInHelp.FindStringSubmatch(f.Usage); found != nil {
			variable = "$" + found[1]
		}
		l.add("%s %s default %q %s", flag, kind, f.DefValue, variable)
		if f.Shorthand != "" {
			l.add("%s shorthand -%s", flag, f.Shorthand)
		}
	})
	for _, child := range cmd.Commands() {
		l.command(child)
	}
}

func (l *surface) configKeys(root *cobra.Command) {
	serve, _, err := root.Find([]string{"serve"})
	if err != nil {
		l.t.Fatal(err)
	}
	serve.Flags().VisitAll(func(key *pflag.Flag) {
		if f, err := settings.FlagOfKey(serve.Flags(), key.Name); err == nil {
			l.add("config key %s: %s", key.Name, f.Name)
		}
	})
}

// codes adds the exit codes, and what each API makes of each error code.
func (l *surface) codes() {
	for meaning, code := range map[string]int{
		"ok": failure.ExitOK, "failure": failure.ExitFailure, "usage": failure.ExitUsage, "not found": failure.ExitNotFound, "unavailable": failure.ExitUnavailable,
		"conflict": failure.ExitConflict, "objective missed": failure.ExitSLOMissed, "permanent": failure.ExitPermanent, "interrupted": failure.ExitInterrupted,
		"lock cannot run its command": exitCannotRun, "lock finds no command": exitNoCommand,
	} {
		l.add("exit %d: %s", code, meaning)
	}
	l.add("error %s: exit %d", failure.Usage("").Code, failure.Usage("").Exit)
	for _, code := range []quorate.Code{
		quorate.CodeInvalid, quorate.CodeTooLarge, quorate.CodeUnknownOperation, quorate.CodeUnauthenticated, quorate.CodeForbidden,
		quorate.CodeNotFound, quorate.CodeConflict, quorate.CodeWrongType, quorate.CodeOverflow, quorate.CodeIDReused,
		quorate.CodeTooStale, quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooSlow, quorate.CodeFailed,
		quorate.CodePanicked, quorate.CodeInternal, "of_a_service",
	} {
		for _, unknown := range []bool{false, true} {
			err := &quorate.Error{Code: code, OutcomeUnknown: unknown}
			f := failure.OfCall(err, true)
			l.add("error %s %s: exit %d, HTTP %d, Redis %s", code, f.Outcome, f.Exit, statusWithID(err), respapi.ErrorReply(err).Prefix())
		}
	}
}

// statusWithID returns the HTTP status of a command with an id that fails. Without an id, an unknown outcome has 504 for 503,
// because stock clients would repeat the command after a 503.
func statusWithID(err *quorate.Error) int {
	if status := httpapi.StatusOf(err); status != http.StatusGatewayTimeout {
		return status
	}
	failing := inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply { return []quorate.Reply{{Err: err}} })
	r, w := httptest.NewRequest(http.MethodPost, "/inc", strings.NewReader(`{"key":1}`)), httptest.NewRecorder()
	r.Header.Set("Idempotency-Key", "id")
	httpapi.New(httpapi.Config{Service: kv.Service, Executor: failing}).Handler().ServeHTTP(w, r)
	return w.Code
}

// operations adds each operation with its arguments in order, and the fields of its result.
func (l *surface) operations() {
	for _, op := range programService.Operations() {
		name, required := "operation "+op.Name()+": ", 0
		for i, a := range bridge.Operation(&op).Signature().Arguments() {
			l.add("%sargument %d %s %s list=%t optional=%t default=%q unit=%q", name, i+1, a.Name, typeWord(a.Type), a.List, a.Optional, screen.Content(a.Default), a.Unit)
			if !a.Optional {
				required++
			}
		}
		l.add("%swrites=%t, requires %d arguments", name, op.Writes(), required)
		arguments, result := jsonschema.Of(bridge.Operation(&op).Signature())
		var takes, gives schema
		if err := json.Unmarshal(arguments, &takes); err != nil {
			l.t.Fatal(err)
		}
		if err := json.Unmarshal(result, &gives); err != nil {
			l.t.Fatal(err)
		}
		if bridge.Operation(&op).Signature().Arguments() == nil {
			for field := range takes.Properties {
				l.add("%sfield %s", name, field)
			}
		}
		l.schemaFields(name+"result", &gives)
	}
}

// schema is the part of a JSON Schema that names fields and types.
type schema struct {
	Type       any
	AnyOf      []*schema
	Items      *schema
	Properties map[string]*schema
}

func (l *surface) schemaFields(path string, s *schema) {
	if s.Type != nil {
		l.add("%s %v", path, s.Type)
	}
	for _, one := range s.AnyOf {
		l.schemaFields(path, one)
	}
	if s.Items != nil {
		l.schemaFields(path+"[]", s.Items)
	}
	for name, field := range s.Properties {
		l.schemaFields(path+"."+name, field)
	}
}

// typeFields adds the JSON fields of a Go type.
func (l *surface) typeFields(path string, t reflect.Type) {
	switch kind := t.Kind(); {
	case t.Implements(reflect.TypeFor[json.Marshaler]()), t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		l.add("%s", path)
	case kind == reflect.Pointer:
		l.typeFields(path, t.Elem())
	case kind == reflect.Slice, kind == reflect.Array:
		l.typeFields(path+"[]", t.Elem())
	case kind == reflect.Map:
		l.typeFields(path+".*", t.Elem())
	case kind == reflect.Struct:
		for _, f := range jsonwire.Fields(t) {
			l.typeFields(path+"."+f.JSON, f.Type)
		}
	default:
		l.add("%s %s", path, typeWord(t))
	}
}

// startDev runs the command dev until the test ends, and returns its addresses once it is ready.
func startDev(t *testing.T) (httpAddr, respAddr string) {
	httpAddr, respAddr = testkit.FreeAddr(t), testkit.FreeAddr(t)
	args := []string{"dev", "--data-dir", t.TempDir(), "--http", httpAddr, "--resp", respAddr, "--peer", testkit.FreeAddr(t)}
	var log testkit.Buffer
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() { ended <- Run(ctx, programService, args, nil, io.Discard, &log, Redis(redis.Table())) }()
	t.Cleanup(func() {
		stop()
		<-ended
	})
	testkit.WaitFor(t, "the node", func() error {
		response, err := http.Get("http://" + httpAddr + "/readyz")
		if err != nil {
			return fmt.Errorf("%w; the log is %s", err, log.String())
		}
		if response.Body.Close(); response.StatusCode != http.StatusOK {
			return fmt.Errorf("/readyz is %s", response.Status)
		}
		return nil
	})
	return httpAddr, respAddr
}

// routeRequests has a request for each route, parameter and header: the method, the path, a body or - and a header.
// An invalid header shows that the server reads it.
var routeRequests = []string{
	`POST /put {"key":"a","value":1}`, `POST /put {"key":"b","value":1}`, `POST /delete {"key":"b"}`, `POST /get?stale=1h {"key":"a"}`,
	`POST /get {"key":"b"}`, `POST /cas {"key":"a","value":2}`, `POST /get {"key":[]}`, `GET /get`, `GET /nothing`,
	`POST /get {"key":"a"} Quorate-Timeout:never`, `POST /inc {"key":"a"} Idempotency-Key:`,
	`POST /get {"key":"a"} Sec-Fetch-Site:cross-site`,
	`GET /v1/operations`, `GET /v1/status`, `GET /v1/status?content_hash=true`, `GET /v1/members`,
	`POST /v1/members/remove {"member":"nobody"}`, `POST /v1/members/make-leader {"member":"nobody"}`,
	`GET /v1/upgrade/status`, `POST /v1/upgrade/finish`, `POST /v1/integrity/verify`, `POST /v1/integrity/choose {"member":"nobody"}`,
	`GET /v1/log/level`, `POST /v1/log/level {"level":"error"}`,
	`GET /v1/backup`, `GET /v1/tables`, `GET /v1/tables/kv`, `GET /v1/tables/kv?from=`,
	`POST /v1/acl {"args":["WHOAMI"]}`, `POST /v1/ACL {"args":["WHOAMI"]}`,
	`GET /watch?follow=false`, `GET /v1/watch?follow=false&prefix=a`, `GET /v1/WATCH?follow=false&after=2`,
	`GET /watch?follow=false - Last-Event-ID:never`, `GET /watch?follow=false - Accept:text/event-stream`,
	`POST /get {"key":"a"} Quorate-Wait:never`, `GET /v1/openapi.json`, `GET /v1/LEASE.WATCH?follow=false`,
	`POST /lease.renew {"session":1}`, `GET /v1/backup - Quorate-Level-Max:none`,
	`GET /livez`, `HEAD /livez`, `GET /readyz`, `GET /readyz?local`, `GET /metrics`, `GET /v1/events`, `GET / - Accept:text/html`,
}

// routes adds the status, the type, the error code and the JSON fields of the answer to each request.
func (l *surface) routes(addr string) {
	for _, request := range routeRequests {
		l.route(addr, request, true)
	}
	for _, op := range programService.Operations() {
		// A body that is not JSON is refused with 400 if the route exists.
		l.route(addr, "POST /"+strings.ToLower(op.Name())+" {", false)
		l.route(addr, "POST /v1/"+op.Name()+" {", false)
	}
}

func (l *surface) route(addr, line string, withFields bool) {
	words := append(strings.Fields(line), "", "")
	request, err := http.NewRequestWithContext(l.t.Context(), words[0], "http://"+addr+words[1], strings.NewReader(strings.TrimPrefix(words[2], "-")))
	if err != nil {
		l.t.Fatal(err)
	}
	request.Header.Set("Quorate-Timeout", "1m")
	if name, value, ok := strings.Cut(words[3], ":"); ok {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		l.t.Fatal(err)
	}
	defer response.Body.Close()
	kind, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	var answer map[string]any
	if strings.Contains(kind, "json") && request.Method != http.MethodHead {
		if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
			l.t.Fatalf("%s: %v", line, err)
		}
	}
	code, _ := answer["code"].(string)
	l.add("route %s: %d %s %s", line, response.StatusCode, kind, code)
	if !withFields {
		return
	}
	delete(answer, "attention") // it depends on the free space of this machine; the lines "json status" have its fields
	for name, value := range answer {
		l.add("route %s: field %s", line, name)
		elements, _ := value.([]any)
		for _, element := range elements {
			object, _ := element.(map[string]any)
			for inner := range object {
				l.add("route %s: field %s[].%s", line, name, inner)
			}
		}
	}
}

// askRedis returns the reply to a command.
func (l *surface) askRedis(addr, command string) resp.Value {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		l.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(resp.AppendCall(nil, command)); err != nil {
		l.t.Fatal(err)
	}
	answer, err := resp.NewReplyReader(conn, resp.DefaultReplyLimits()).Read()
	if err != nil {
		l.t.Fatal(err)
	}
	return answer
}

// redisInfo adds the fields of INFO.
func (l *surface) redisInfo(addr string) {
	for line := range strings.Lines(l.askRedis(addr, "INFO").Text()) {
		if field, _, ok := strings.Cut(line, ":"); ok {
			l.add("redis info: field %s", field)
		}
	}
}

// redisCommands adds the commands and subcommands that COMMAND lists, with the number of their arguments.
func (l *surface) redisCommands(addr string) {
	const name, arity, subcommands = 0, 1, 9
	for commands := l.askRedis(addr, "COMMAND").List(); len(commands) > 0; commands = commands[1:] {
		info := commands[0].List()
		count := info[arity].Int()
		l.add("redis %s: requires %d words", info[name].Text(), max(count, -count))
		if count < 0 {
			l.add("redis %s: accepts more words", info[name].Text())
		}
		commands = append(commands, info[subcommands].List()...)
	}
}
