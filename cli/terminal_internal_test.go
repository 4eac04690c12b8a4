package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

func TestTerminal_KeepsJSONAndSendsNoControls(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	alphabet := []rune("a\\\"\x00\x1b\r\n\x7f\u009b\u202e\u2028ж😀")
	for range 200 {
		var want []rune
		for range random.IntN(12) {
			want = append(want, alphabet[random.IntN(len(alphabet))])
		}
		var screen bytes.Buffer
		out := &terminal{file: &screen}
		for piece := range slices.Chunk(jsonOf(values.Bytes(string(want))), 1+random.IntN(5)) {
			_, _ = out.Write(piece)
		}
		var got string
		err := json.Unmarshal(screen.Bytes(), &got)
		if err != nil || got != string(want) || strings.ContainsAny(screen.String(), "\x00\x1b\r\n\x7f\u009b\u202e\u2028") {
			t.Fatalf("%q is shown as %q (%v)", string(want), &screen, err)
		}
	}
}

func TestPrintReply_ControlCharacters(t *testing.T) {
	reply := quorate.Reply{Value: values.List(values.Bytes("a\x1b]0;\a"), values.Bytes("b\n\tc\u009b"), values.Bytes("é"))}
	const exact = "a\x1b]0;\a\nb\n\tc\u009b\né\n"
	var table, raw, pipe strings.Builder
	err := errors.Join(printReply(&terminal{file: &table}, outputTable, reply, false), printReply(&terminal{file: &raw}, outputRaw, reply, false), printReply(&pipe, outputTable, reply, false))
	if want := `"a\u001b]0;\u0007"` + "\n" + `"b\n\tc\u009b"` + "\né\n"; err != nil || table.String() != want {
		t.Errorf("a terminal gets %q, %v", &table, err)
	}
	if raw.String() != exact || pipe.String() != exact {
		t.Errorf("-o raw gives %q, and a pipe gets %q", &raw, &pipe)
	}
}

func TestOutput_NamesOfNodes(t *testing.T) {
	const name = "a\nFAKE\x1b[2J\x9b"
	p := newProgram(kv.Service, "quorate", nil, nil, nil)
	status := node.Status{Cluster: "c", ID: "1", Leader: "1", Level: 1, Members: []node.Member{
		{ID: "1", Name: name, Voter: true, Reached: true, Role: node.Leader, NotReady: name, LeaderPriority: 1, LevelMax: 2},
		{ID: "2", Name: name, Voter: true, Error: name},
	}}
	status.Attention = status.Concerns()
	var m monitor.Monitor
	view := m.Observe(time.Now(), status)
	view.Events = append(view.Events, monitor.Event{Text: name})
	var out strings.Builder
	p.out = &out
	failed("%s", name).print(&out, false)
	err := errors.Join(
		p.printStatus(&out, status, ""), p.printMembers(&out, status, ""), p.printUpgrade(status, ""), (&topScreen{program: p, view: view}).print(&out, outputTable, false),
		printRecovery(&out, node.Recovery{Newest: name, Members: []node.Survivor{{Name: name, Lost: true, Error: name}}}, false),
		printRows(&out, outputTable, []map[string]string{{"user": name}}, "user"),
	)
	if text := out.String(); err != nil || strings.Contains(text, "\nFAKE") || strings.Contains(text, "\x1b") || !utf8.ValidString(text) {
		t.Errorf("%v; the output is\n%s", err, text)
	}
}
