package statemachine_test

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata with the actual results")

// TestScenarios runs the files in testdata. Each is a list of steps of the form
//
//	apply index=4 time=10s        # a step with its settings
//	id=x INC hits 5               # its input
//	----
//	5                             # its result
//
// A call may begin with id=. Its result names the revision at which it took effect if that is not
// the one of the call. The steps are
//
//	apply    executes calls and merges the entry, also on a follower; lines such as
//	         "entry index=5 time=11s" begin further entries. By default the index is the next
//	         one and the time does not change.
//	read     answers queries on the state
//	state    shows the position of the state and its keys
//	flush    makes the state durable
//	reopen   crashes and restarts: what was not flushed comes from the log
//	move     sends the state as a snapshot and replaces it with the received copy
//	new      starts over: window=1h replies=100 service=kv
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scenarios, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { playFile(t, file) })
	}
}

func playFile(t *testing.T, file string) {
	data, err := os.ReadFile(file)
	must(t, err)
	text := strings.ReplaceAll(string(data), "\r\n", "\n")
	s := scenario{newPair(t, service, statemachine.DefaultLimits)}
	var played strings.Builder
	for i, step := range strings.Split(strings.TrimSpace(text), "\n\n") {
		if i > 0 {
			played.WriteString("\n")
		}
		played.WriteString(s.play(t, step))
	}
	if played.String() == text {
		return
	}
	if *rewrite {
		must(t, os.WriteFile(file, []byte(played.String()), 0o644))
		return
	}
	t.Errorf("%s: got\n%s\nIf that is right, run the test with -rewrite.", file, firstDifference(played.String(), text))
}

// firstDifference returns the first step of got that differs from want.
func firstDifference(got, want string) string {
	steps, wanted := strings.Split(got, "\n\n"), strings.Split(want, "\n\n")
	for i := range steps {
		if i >= len(wanted) || strings.TrimSpace(steps[i]) != strings.TrimSpace(wanted[i]) {
			return steps[i]
		}
	}
	return got
}

// scenario is a leader with a follower.
type scenario struct{ *replica }

// play runs one step and returns it with its result.
func (s *scenario) play(t *testing.T, step string) string {
	t.Helper()
	given, _, _ := strings.Cut(step+"\n", "----\n")
	var lines []string
	for line := range strings.Lines(given) {
		line, _, _ = strings.Cut(" "+line, " #")
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return given
	}
	word, rest, _ := strings.Cut(lines[0], " ")
	return given + "----\n" + s.do(t, word, rest, lines[1:])
}

func (s *scenario) do(t *testing.T, word, rest string, lines []string) string {
	t.Helper()
	set := settings(t, rest)
	switch word {
	case "apply":
		return s.applyLines(t, append([]string{"entry " + rest}, lines...))
	case "read":
		return answers(s.machine.Read(mustParse(t, lines), logtime.Time(mustDuration(t, set["clock"]))), 0)
	case "state":
		return s.state(t)
	case "flush":
		must(t, s.machine.Flush())
	case "reopen":
		s.restart(t)
		s.mustAgree(t)
	case "move":
		s.receive(t, s.replica)
	case "new":
		s.replica = newPair(t, services[set["service"]], limits(t, set))
	default:
		t.Fatalf("there is no step %q", word)
	}
	return ""
}

var services = map[string]*quorate.Service{"": service, "kv": kv.Service}

// settings parses words such as index=4.
func settings(t *testing.T, line string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	for _, word := range strings.Fields(line) {
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			t.Fatalf("%q is not a setting", word)
		}
		all[name] = value
	}
	return all
}

func limits(t *testing.T, set map[string]string) statemachine.Limits {
	t.Helper()
	l := statemachine.DefaultLimits
	l.Window = cmp.Or(mustDuration(t, set["window"]), l.Window)
	l.CachedRepliesMax = cmp.Or(mustNumber(t, set["replies"]), l.CachedRepliesMax)
	return l
}

// mustDuration returns 0 for an empty text, and so does mustNumber.
func mustDuration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(cmp.Or(text, "0"))
	must(t, err)
	return d
}

func mustNumber(t *testing.T, text string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 64)
	must(t, err)
	return n
}

// applyLines applies entries, each of which begins with a line "entry".
func (s *scenario) applyLines(t *testing.T, lines []string) string {
	t.Helper()
	var out strings.Builder
	for len(lines) > 0 {
		n := 1
		for n < len(lines) && lines[n] != "entry" && !strings.HasPrefix(lines[n], "entry ") {
			n++
		}
		s.applyEntry(t, settings(t, strings.TrimPrefix(lines[0], "entry")), mustParse(t, lines[1:n]), &out)
		lines = lines[n:]
	}
	s.mustAgree(t)
	return out.String()
}

// applyEntry executes calls and merges them. Settings default to those of the previous entry, and
// the index to the next one.
func (s *scenario) applyEntry(t *testing.T, set map[string]string, calls []quorate.Call, out *strings.Builder) {
	t.Helper()
	s.index = cmp.Or(mustNumber(t, set["index"]), s.index+1)
	s.stamp.Offset = logtime.Offset(mustDuration(t, set["offset"]))
	if text, ok := set["time"]; ok {
		s.stamp.Time = logtime.Time(mustDuration(t, text))
	}
	made := s.stamp
	made.Term = cmp.Or(mustNumber(t, set["made"]), made.Term) // earlier than the term of the entry
	for {
		revision := s.machine.Meta().Revision
		x, err := s.machine.Execute(made, calls)
		must(t, err)
		switch s.mergeAt(t, statemachine.Entry{Index: s.index, Term: s.stamp.Term, Data: x.Entry}) {
		case statemachine.Merged:
			out.WriteString(answers(x.Replies, revision+1))
		case statemachine.Skipped:
			fmt.Fprintf(out, "(entry %d is skipped)\n", s.index)
		case statemachine.Unknown:
			fmt.Fprintf(out, "(entry %d is already applied)\n", s.index)
		}
		if calls = calls[len(x.Replies):]; len(calls) == 0 {
			return
		}
		s.index++
		fmt.Fprintf(out, "(entry %d)\n", s.index)
	}
}

// mustParse parses one call per line: [id=x [acked=n]] NAME arguments. An argument "-" is omitted.
func mustParse(t *testing.T, lines []string) []quorate.Call {
	t.Helper()
	calls := make([]quorate.Call, len(lines))
	for i, line := range lines {
		words := strings.Fields(line)
		if id, ok := strings.CutPrefix(words[0], "id="); ok {
			calls[i].ID, words = quorate.CallID(id), words[1:]
		}
		if acked, ok := strings.CutPrefix(words[0], "acked="); ok {
			bridge.Raw(&calls[i]).AckedBelow, words = mustNumber(t, acked), words[1:]
		}
		calls[i].Name = words[0]
		for _, word := range words[1:] {
			var arg []byte
			if word != "-" {
				arg = []byte(word)
			}
			bridge.Raw(&calls[i]).Args = append(bridge.Raw(&calls[i]).Args, arg)
		}
	}
	return calls
}

// answers formats replies, one per line. The revision is shown if it is not the next one.
func answers(replies []quorate.Reply, revision uint64) string {
	var out strings.Builder
	for i, reply := range replies {
		switch e, ok := errors.AsType[*quorate.Error](reply.Err); {
		case ok:
			fmt.Fprintf(&out, "%s, %s: %s", e.Code, retry.Outcome(e.OutcomeUnknown), shorten(e.Message))
			if e.Value.Kind() != values.KindNone {
				fmt.Fprintf(&out, " [%s]", e.Value)
			}
		case reply.Err != nil:
			fmt.Fprintf(&out, "not a quorate.Error: %v", reply.Err)
		default:
			out.WriteString(shorten(reply.Value.String()))
		}
		if reply.Revision != revision+uint64(i) && reply.Revision > 0 {
			fmt.Fprintf(&out, "  (of %d)", reply.Revision)
		}
		out.WriteString("\n")
	}
	return out.String()
}

func shorten(text string) string {
	const most = 120
	if len(text) <= most {
		return text
	}
	return fmt.Sprintf("%s… %d bytes", text[:20], len(text))
}

func (s *scenario) state(t *testing.T) string {
	t.Helper()
	view := s.machine.View()
	defer view.Release()
	m := view.Meta()
	if m != s.machine.Meta() || s.machine.Applied().Index() != m.Index {
		t.Errorf("the view has %+v, the machine %+v, the applied index is %d", m, s.machine.Meta(), s.machine.Applied().Index())
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "index %d, revision %d, log time %v, %d cached replies\n", m.Index, m.Revision, time.Duration(m.Clock.Time), m.CachedReplies)
	if m.Sessions > 0 {
		fmt.Fprintf(&out, "%d keys of sessions\n", m.Sessions)
	}
	if m.ExpiringKeys > 0 {
		fmt.Fprintf(&out, "%d keys expire, none before %v\n", m.ExpiringKeys, time.Duration(m.NextExpiry))
	}
	for key, value := range rows.Range(unfiltered(view)) {
		fmt.Fprintf(&out, "%s = %s\n", key, shorten(fmt.Sprintf("%q", value)))
	}
	return out.String()
}
