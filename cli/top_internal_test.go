package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func TestPrintScreen_NoAnswer_HasNoOldFigures(t *testing.T) {
	var screen strings.Builder
	view := monitor.View{Summary: "nothing answers", Samples: []monitor.Sample{{Writes: 299}}, Events: []monitor.Event{{Text: "n1 leads"}}}
	if err := printScreen(&screen, view, outputTable, false); err != nil || strings.Contains(screen.String(), "299") || !strings.Contains(screen.String(), "n1 leads") {
		t.Errorf("error %v, screen:\n%s", err, &screen)
	}
}

func TestStatusAndTop_ListJobs(t *testing.T) {
	status := node.Status{Members: []node.Member{{Name: "n1"}}, Jobs: []node.JobStatus{
		{Kind: "index", Name: "city", Phase: "filling", Done: 7},
		{Kind: "trigger", Name: "reaper", Error: "cannot reap", FailingSince: time.Unix(60, 0).UTC()},
	}}
	const want = "job      index city (filling, 7 done)\njob      trigger reaper has been failing since 1970-01-01T00:01:00Z: cannot reap\n"
	var screen strings.Builder
	if err := new(program).printStatus(&screen, status); err != nil {
		t.Fatal(err)
	}
	err := printScreen(&screen, new(monitor.Monitor).Observe(time.Now(), status), outputTable, false)
	if err != nil || strings.Count(screen.String(), want) != 2 {
		t.Errorf("error %v, screens:\n%s", err, &screen)
	}
}
