//go:build long

package chaos

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// These tests run the commands on used data. The cluster has three voters and an observer, a secret and scheduled backups. It
// gets the writes of testdata/depot/life.txt, and then each line of commands.txt is checked for its exit code and parts of its
// output. The commands come from the program's completion and the routes from the router, and each needs a line in the script or
// a reason in notInScript.

const livedScript = "testdata/depot/commands.txt"

// notInScript has the commands that the script need not run, each with the reason.
var notInScript = map[string]string{
	"serve": "the nodes run it", "dev": "it is serve with other defaults", "demo": "it creates a cluster of its own",
	"backup open": "it is restore and then serve, and does not end",
	"ca":          "it reads no data", "secret": "it reads no data", "config": "it reads no data", "config check": "it reads no data",
	"man": "it reads no data", "openapi": "it reads no data", "version": "it reads no data",
	"completion": "it reads no data", "completion bash": "it reads no data", "completion fish": "it reads no data",
	"completion powershell": "it reads no data", "completion zsh": "it reads no data",
	"service": "it reads no data", "service install": "it reads no data", "service uninstall": "it reads no data",
	"rows": "it only has subcommands", "upgrade": "it only has subcommands",
}

// These requests return the routes of the router.
var (
	askForRoutes     = parseLine("GET /no-such-route")
	askForOperations = parseLine("GET /v1/operations")
)

// Every command and route works on a cluster that has seen every kind of write.
func TestLived_EveryCommandAndRoute(t *testing.T) {
	program, script := procs.MustBuild(t, ".", depotSource), readScript(t, livedScript)
	results := live(t, program, testkit.Release{}).examine(program, append([]toolLine{askForRoutes, askForOperations}, script...))
	for _, result := range results[2:] {
		result.mustBeAsDescribed(t)
	}
	commands := commandsOf(t, program, migrated)
	for _, name := range slices.Concat(commands, routesIn(t, results[0].out, results[1].out)) {
		runsIt := func(line toolLine) bool { return line.subject(commands) == name }
		if notInScript[name] == "" && !slices.ContainsFunc(script, runsIt) {
			t.Errorf("%s has no line for %q", livedScript, name)
		}
	}
}

// subject returns the route of a request, or the longest of some commands with which a command line begins.
func (l toolLine) subject(commands []string) (found string) {
	if words := strings.Fields(l.text); l.isRequest() {
		path, _, _ := strings.Cut(words[1], "?")
		return words[0] + " " + path
	}
	for _, command := range commands {
		if strings.HasPrefix(l.text+" ", command+" ") && len(command) > len(found) {
			found = command
		}
	}
	return found
}

var listedRoute = regexp.MustCompile(`(GET|POST) /[^\s,"]*`)

// routesIn returns the routes that the router names when it refuses a path, and the route of each query. The route of
// an operation that writes is left out, since it shares its handler with the queries and the script has its command.
func routesIn(t *testing.T, refusal, operations string) []string {
	_, others, _ := strings.Cut(refusal, "POST /v1/{NAME}")
	routes := listedRoute.FindAllString(others, -1)
	var described struct {
		Operations []struct {
			Method, Path string
			Writes       bool
		}
	}
	if err := json.Unmarshal([]byte(operations), &described); err != nil {
		t.Fatal(err)
	}
	for _, op := range described.Operations {
		if !op.Writes {
			routes = append(routes, op.Method+" "+op.Path)
		}
	}
	if !slices.Contains(routes, "GET /v1/backup") || !slices.Contains(routes, "POST /find") {
		t.Fatalf("the routes are %q", routes)
	}
	return routes
}

// On the data that a release has written, the current program gives programs the same output as that release.
func TestLived_DataOfEachRelease(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("runs with -tags=long,soak")
	}
	current, script := procs.MustBuild(t, ".", depotSource), readScript(t, livedScript)
	testkit.ForReleases(t, 3, func(t *testing.T, r testkit.Release) {
		t.Parallel() // v0.4.0 mostly waits for the archived log
		old := buildDepot(t, r)
		l := live(t, old, r)
		released := l.examine(old, script)
		for i, got := range l.examine(current, script) {
			got.mustBeAsDescribed(t)
			if want := released[i]; want.isUnknownToRelease() || slices.Contains(want.except, r.Name) {
				t.Logf("not compared: %s", want.text)
			} else if difference := got.differenceFrom(want); difference != "" {
				t.Errorf("%s: %s\n got %.2000q %s\nwant %.2000q %s", got.text, difference, got.out, got.log, want.out, want.log)
			}
		}
		mustListTheSameEntries(t, l, old, current)
	})
}

// isUnknownToRelease reports whether the program that has run a line lacks its command, a flag or its route.
func (r toolResult) isUnknownToRelease() bool {
	if r.isRequest() {
		return r.exit == http.StatusNotFound && strings.Contains(r.out, "unknown_operation")
	}
	return r.exit == exitUsage && (strings.Contains(r.log, "unknown") || strings.Contains(r.log, "there is no command") ||
		newSubcommand.MatchString(r.log))
}

// newSubcommand matches how a release refuses a subcommand that it takes for an argument.
var newSubcommand = regexp.MustCompile(`unexpected argument "(set-voters|sql|tables)"`)

// mustListTheSameEntries checks that backup log has each entry that a release lists, with the same number, time, first
// action and first table. v0.5.0 has changed the form of typed keys, and its list ends with a panic.
func mustListTheSameEntries(t *testing.T, l *lived, old, current string) {
	begins := func(list string) (all []string) {
		for line := range strings.Lines(list) {
			all = append(all, strings.Join(strings.Fields(line)[:4], " "))
		}
		return all
	}
	l.program = old
	_, released, _ := l.execute("backup", "log", "archive")
	l.program = current
	listed := begins(l.output("backup", "log", "archive", "--leases"))
	for _, entry := range begins(released) {
		if !slices.Contains(listed, entry) {
			t.Errorf("backup log lacks the entry %s", entry)
		}
	}
}
