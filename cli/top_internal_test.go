package cli

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

// troubledScreen has a text of a user in each place that can have one.
func troubledScreen(text string) *topScreen {
	status := node.Status{Cluster: "c", Level: 1, Leader: "1", LeaderReason: text, Members: []node.Member{
		{ID: "1", Name: "n1", Voter: true, Reached: true, Role: node.Leader, Level: 1, LevelMax: 2, Usage: node.Usage{StateBytes: 5e6, FreeBytes: 7e9, Blocked: 2}},
		{ID: "2", Name: "n2", Voter: true, Reached: true, Level: 1, LevelMax: 2},
		{ID: "3", Name: "n3", Voter: true, Peer: text},
	}, Jobs: []node.JobStatus{
		{Kind: "index", Name: "city", Phase: "filling", Done: 7},
		{Kind: "trigger", Name: "reaper", Error: text, FailingSince: time.Unix(60, 0)},
	}}
	status.Attention = status.Concerns()
	p := wholeProgram(programService)
	p.rootCommand()
	claims := []extension.Claim{{Name: text, State: "held", Host: text, Token: 42}}
	locks := extension.LocksSummary{Held: 10_000, Contended: 1, Queued: 2, Locks: []extension.LockSummary{{Name: text, Held: 1, Queued: 2, Holders: claims, Queue: claims}}}
	return &topScreen{program: p, flags: " --addr a:1", view: new(monitor.Monitor).Observe(time.Now(), status), locks: lockPanel{summary: &locks}}
}

func TestTopScreen_NoAnswer_HasNoOldFigures(t *testing.T) {
	top := troubledScreen("x")
	top.view.Samples = []monitor.Sample{{Writes: 299}}
	top.view = top.view.Unanswered(errors.New("nothing answers"))
	if text := top.text(screen.Size{}); strings.Contains(text, "299") || strings.Contains(text, "held") || strings.Contains(text, "warning") || !strings.Contains(text, "n1 leads") {
		t.Errorf("the screen is\n%s", text)
	}
}

func TestStatusAndTop_ListJobs(t *testing.T) {
	top := troubledScreen("cannot reap")
	var status strings.Builder
	if err := top.program.printStatus(&status, top.view.Status, ""); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"job      index city (filling, 7 done)\n", "job trigger reaper has been failing since 1970-01-01T00:01:00Z\n  error  cannot reap\n"} {
		if both := status.String() + top.text(screen.Size{}); strings.Count(both, want) != 2 {
			t.Errorf("not both have %q:\n%s", want, both)
		}
	}
}

func TestTopScreen_KeepsTheUrgentLines(t *testing.T) {
	for size, wanted := range map[screen.Size][]string{
		{}:                      {"upgrade finish --addr a:1`", "level    1", "election my job"},
		{Columns: 80, Rows: 24}: {"upgrade is unfinished", "5.0 MB", "7.0 GB", "2 blocked calls", " lease.break --name my+20job --escaped --token 42 --addr a:1\n"},
		{Columns: 40, Rows: 99}: {"job trigger reaper has been failing since 1970-01-01T00:01:00Z\n"},
		{Columns: 40, Rows: 6}:  {"2 of 3 voters", "n3 does not answer", "1 contended", "more lines"},
	} {
		text := troubledScreen("my job").text(size)
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("%v lacks %q:\n%s", size, want, text)
			}
		}
	}
}

func TestTopScreen_ManyObservers_HideNothingElse(t *testing.T) {
	status := node.Status{Leader: "n1", Members: []node.Member{{ID: "n1", Name: "n1", Voter: true, Reached: true, Role: node.Leader}}}
	for i := range 32 {
		status.Members = append(status.Members, node.Member{Name: fmt.Sprint("app", i), NeverVote: true, Reached: true})
	}
	top := troubledScreen("x")
	top.view = new(monitor.Monitor).Observe(time.Now(), status)
	text := top.text(screen.Size{Columns: 80, Rows: 24})
	for _, want := range []string{"n1     leader", "app0   observer", "backups", "p99"} {
		if !strings.Contains(text, want) {
			t.Errorf("the screen lacks %q:\n%s", want, text)
		}
	}
}

const hiddenChars = "\r\t\x1b\u009b\u200f\u061c\u202e\u2066"

func awkwardText(random *rand.Rand) (text string) {
	alphabet := []rune("a7 '\"\\$!`-界\n" + hiddenChars)
	for range 1 + random.IntN(30) {
		text += string(alphabet[random.IntN(len(alphabet))])
	}
	return text
}

func TestTopScreen_FitsAnyTerminal(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 10 {
		top := troubledScreen(awkwardText(random) + "\nFAKE")
		for range 30 {
			size := screen.Size{Columns: 2 + random.IntN(120), Rows: 1 + random.IntN(50)}
			text, row, column := top.text(size), 1, 0
			for _, char := range text {
				width := 1 + strings.Count(string(char), "界")
				switch {
				case char == '\n':
					row, column = row+1, 0
				case column+width > size.Columns:
					row, column = row+1, width
				default:
					column += width
				}
			}
			if row > size.Rows || strings.ContainsAny(text, hiddenChars) || strings.Contains(text, "\nFAKE") {
				t.Fatalf("%v: the cursor is in row %d after %q", size, row, text)
			}
		}
	}
}
