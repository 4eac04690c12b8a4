package cli

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/monitor"
)

func TestPrintScreen_NoAnswer_HasNoOldFigures(t *testing.T) {
	var screen strings.Builder
	view := monitor.View{Summary: "nothing answers", Samples: []monitor.Sample{{Writes: 299}}, Events: []monitor.Event{{Text: "n1 leads"}}}
	if err := printScreen(&screen, view, outputTable, false); err != nil || strings.Contains(screen.String(), "299") || !strings.Contains(screen.String(), "n1 leads") {
		t.Errorf("error %v, screen:\n%s", err, &screen)
	}
}
