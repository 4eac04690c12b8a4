//go:build long

package chaos

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

const exitUsage = 2

func toolScript(t *testing.T) []toolLine { return readScript(t, "testdata/tools.txt") }

// runTool runs a script with one program, against a cluster that founder has formed, and whose nodes then run another program.
func runTool(t *testing.T, tool, founder, nodes string, script []toolLine) (results []toolResult) {
	c := newCluster(t, settings{program: founder, resp: true, election: time.Second})
	defer c.close()
	if nodes != founder {
		c.restartAll(nodes)
	}
	first := c.nodes[0].config
	r := scriptRunner{
		on: c, program: tool,
		env:       []string{"QUORATE_ADDR=" + first.RESP, "QUORATE_TIMEOUT=" + testkit.Timeout.String()},
		variables: map[string]string{"PROGRAM": tool, "HTTP": first.HTTP, "PEER0": first.Peer, "PEER2": c.nodes[2].config.Peer},
	}
	for _, line := range script {
		results = append(results, r.run(line))
	}
	return results
}

// numberMembers replaces the names of the members, which differ between clusters, where they are the keys of a JSON object.
func (c *cluster) numberMembers(output string) string {
	for i, p := range c.nodes {
		output = strings.ReplaceAll(output, fmt.Sprintf("%q:", p.config.Peer), fmt.Sprintf(`"member%d":`, i))
	}
	return output
}

// remoteCommands returns the commands of a program that have the flag --addr.
func remoteCommands(t *testing.T, program string) (found []string) {
	for _, command := range commandsOf(t, program) {
		if strings.Contains(complete(t, program, command, "--addr"), "--addr\t") {
			found = append(found, command)
		}
	}
	return found
}

// mustCover fails the test unless each remote command of a program has succeeded at least once.
func mustCover(t *testing.T, program string, results []toolResult) {
	commands := remoteCommands(t, program)
	if !slices.Contains(commands, "status") {
		t.Fatalf("the remote commands are %q", commands)
	}
	for _, command := range commands {
		tried := slices.DeleteFunc(slices.Clone(results), func(r toolResult) bool { return !strings.HasPrefix(r.text+" ", command+" ") })
		if !slices.ContainsFunc(tried, func(r toolResult) bool { return r.exit == 0 }) {
			t.Errorf("testdata/tools.txt has no line in which %q succeeds: %+v", command, tried)
		}
	}
}

// A script of the previous release gives the same results after an upgrade of the nodes, of the command line, and of both.
// The release with its own nodes decides what is right.
func TestTools_OfThePreviousRelease(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	want := runTool(t, old, old, old, toolScript(t))
	mustCover(t, old, want)
	want = slices.DeleteFunc(want, func(r toolResult) bool { return r.exit == exitUsage })
	var script []toolLine
	for _, result := range want {
		script = append(script, result.toolLine)
	}
	for _, upgraded := range []struct{ name, tool, nodes string }{
		{"the nodes", old, binary}, {"the command line", binary, old}, {"both", binary, binary},
	} {
		for i, got := range runTool(t, upgraded.tool, old, upgraded.nodes, script) {
			if difference := got.differenceFrom(want[i]); difference != "" {
				t.Errorf("after an upgrade of %s: %s: %s\n got %.2000q %s\nwant %.2000q", upgraded.name, got.text, difference, got.out, got.log, want[i].out)
			}
		}
	}
}

// The script is complete before the next release needs it.
func TestTools_ScriptHasEveryCommand(t *testing.T) {
	results := runTool(t, binary, binary, binary, toolScript(t))
	mustCover(t, binary, results)
	for _, r := range results {
		if r.exit == exitUsage {
			t.Errorf("every release would skip the line %s: %s", r.text, r.log)
		}
	}
}

// differenceFrom describes what a result lacks of a released one, or returns "".
func (r toolResult) differenceFrom(want toolResult) string {
	wanted := jsonValues(want.out)
	switch {
	case r.exit != want.exit:
		return fmt.Sprintf("exit code %d, want %d", r.exit, want.exit)
	case wanted != nil:
		return jsonDifference("output", jsonValues(r.out), wanted, r.varies)
	case !r.varies && r.out != want.out:
		return "the output differs"
	}
	return ""
}

// jsonValues returns the JSON values of which a text consists, or nil.
func jsonValues(text string) (all []any) {
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		var value any
		if decoder.Decode(&value) != nil {
			return nil
		}
		all = append(all, value)
	}
	return all
}

// transientFields appear or not, depending on timing. The list of package cli keeps them.
var transientFields = []string{
	"handovers", "leader_reason", "not_ready", "silent", "events", "complete", "contact", "at_risk", "attention", "jobs", "integrity", "stops",
}

// varyingFields have values that differ between two runs: positions in the log, and readings of the clock.
var varyingFields = []string{"revision", "index", "expires", "ttl", "time"}

// watchName matches the watches of the program depot, and the schemas of their arguments.
var watchName = regexp.MustCompile(`(?i)^((lease\.?)?watch|places)(Arguments)?$`)

// isAcceptedBreak reports whether a field of a released object differs as the changelog says.
func isAcceptedBreak(path, name string, got, want map[string]any) bool {
	switch name {
	case "index":
		return want[name] == want["revision"]
	case "ttl": // of an exported key
		return want["key"] != nil && got["ttl"] == nil && got["until"] != nil
	case "row": // a large collection in a watch
		marker, _ := got[name].(map[string]any)
		return reflect.DeepEqual(want[name], []any{}) && marker["omitted"] != nil
	case "entries": // a stream in a watch
		return reflect.DeepEqual(want[name], []any{}) && got["omitted"] != nil
	}
	// OpenAPI has offered watches inside /txn.
	return strings.Contains(path, ".components.schemas") && watchName.MatchString(name)
}

// expirySlackMillis is how far an expiry may differ between two starts on the same data. Each start and each election delays it by
// the time of some messages: see package logtime.
const expirySlackMillis = 1000

// jsonDifference describes what got lacks of want, or returns "". Objects may gain fields. If the values vary, only
// types are compared, and not the elements of nested lists, whose order and optional fields depend on timing.
func jsonDifference(path string, got, want any, varies bool) string {
	if reflect.TypeOf(got) != reflect.TypeOf(want) {
		return fmt.Sprintf("%s is %v, want %v", path, got, want)
	}
	switch want := want.(type) {
	case map[string]any:
		for name, field := range want {
			if slices.Contains(transientFields, name) || isAcceptedBreak(path, name, got.(map[string]any), want) {
				continue
			}
			if d := jsonDifference(path+"."+name, got.(map[string]any)[name], field, varies || slices.Contains(varyingFields, name)); d != "" {
				return d
			}
		}
	case []any:
		got := got.([]any)
		if varies && strings.Contains(path, ".") {
			return ""
		}
		if len(got) != len(want) {
			return fmt.Sprintf("%s has %d elements, want %d", path, len(got), len(want))
		}
		for i := range want {
			if d := jsonDifference(fmt.Sprintf("%s[%d]", path, i), got[i], want[i], varies); d != "" {
				return d
			}
		}
	case float64:
		slack := 0.0
		if strings.HasSuffix(path, ".until") {
			slack = expirySlackMillis
		}
		if !varies && math.Abs(got.(float64)-want) > slack {
			return fmt.Sprintf("%s is %v, want %v", path, got, want)
		}
	default:
		if !varies && got != want {
			return fmt.Sprintf("%s is %v, want %v", path, got, want)
		}
	}
	return ""
}

func TestTools_DifferencesAreFound(t *testing.T) {
	want := toolResult{out: `{"a":[1],"revision":2}`}
	for out, differs := range map[string][2]bool{ // for an exact line, and for one that varies
		`{"a":[1],"revision":3,"new":4}`: {false, false},
		`{"a":[2],"revision":2}`:         {true, false},
		`{"a":[1]}`:                      {true, true},
		`{"a":"1","revision":2}`:         {true, true},
		``:                               {true, true},
	} {
		for i, varies := range []bool{false, true} {
			if d := (toolResult{toolLine: toolLine{varies: varies}, out: out}).differenceFrom(want); (d != "") != differs[i] {
				t.Errorf("%s, varying %t: the difference is %q", out, varies, d)
			}
		}
	}
}
