package cli

import (
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestOutput_NamesOfNodes(t *testing.T) {
	const name = "a\nFAKE\x1b[2J\x9b"
	p := wholeProgram(kv.Service)
	status := node.Status{Cluster: "c", ID: "1", Leader: "1", Level: 1, Members: []node.Member{
		{ID: "1", Name: name, Voter: true, Reached: true, Role: node.Leader, NotReady: name, LeaderPriority: 1, LevelMax: 2},
		{ID: "2", Name: name, Voter: true, Error: name},
	}}
	status.Attention = status.Concerns()
	var m monitor.Monitor
	view := m.Observe(time.Now(), status)
	view.Events = append(view.Events, monitor.Event{Text: name})
	var out strings.Builder
	p.Out = &out
	failure.New("%s", name).Print(&out, false)
	err := errors.Join(
		p.printStatus(&out, status, ""), p.printMembers(&out, status, ""), p.printUpgrade(status, ""), (&topScreen{program: p, view: view}).print(&out, screen.Table, false),
		printRecovery(&out, node.Recovery{Newest: name, Members: []node.Survivor{{Name: name, Lost: true, Error: name}}}, false),
		printRows(&out, screen.Table, []map[string]string{{"user": name}}, "user"),
	)
	if text := out.String(); err != nil || strings.Contains(text, "\nFAKE") || strings.Contains(text, "\x1b") || !utf8.ValidString(text) {
		t.Errorf("%v; the output is\n%s", err, text)
	}
}
