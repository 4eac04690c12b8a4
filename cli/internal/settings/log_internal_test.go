package settings

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/base/logqueue"
)

func TestLog_JSONWithoutTerminal(t *testing.T) {
	for _, c := range []struct{ format, want string }{
		{"auto", `"msg":"hello"`},
		{"json", `"msg":"hello"`},
		{"text", `msg=hello`},
	} {
		var flags LogFlags
		flags.AddTo(&cobra.Command{}, "warn")
		flags.format.Value = c.format
		var out bytes.Buffer
		log := mustOpenLog(t, flags, &out)
		log.Info("too little")
		log.Warn("hello")
		log.Close()
		if text := out.String(); !strings.Contains(text, c.want) || strings.Contains(text, "too little") {
			t.Errorf("format %s at level warn logs %q", c.format, text)
		}
	}
}

func mustOpenLog(t *testing.T, flags LogFlags, stderr io.Writer) *Log {
	t.Helper()
	log, err := flags.Open(stderr)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// If logging waited for the reader, the bubble would deadlock.
func TestLog_ReaderStalls_DropsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		log := mustOpenLog(t, LogFlags{}, writer)
		log.Info("first")
		synctest.Wait()
		for range logqueue.LinesMax + 7 {
			log.Info("more")
		}
		go func() {
			log.Close()
			writer.Close()
		}()
		text, _ := io.ReadAll(reader)
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		if last := lines[len(lines)-1]; len(lines) != logqueue.LinesMax+2 || !strings.HasSuffix(last, `"count":7}`) {
			t.Errorf("the log has %d lines, and ends with %s", len(lines), last)
		}
	})
}

// The last line survives a full queue, and a goroutine that logs after close.
func TestLog_LastLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		log := mustOpenLog(t, LogFlags{}, writer)
		for range logqueue.LinesMax + 7 {
			log.Info("more")
		}
		log.Last = func(direct *slog.Logger) {
			log.Info("late")
			direct.Error("the reason")
			log.Info("later")
		}
		go func() {
			log.Close()
			writer.Close()
		}()
		if text, _ := io.ReadAll(reader); !bytes.HasSuffix(text, []byte(`"the reason"}`+"\n")) {
			t.Errorf("the log ends with %s", text[len(text)-200:])
		}
	})
}

func TestLog_Close_GivesUpAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		defer reader.Close()
		log := mustOpenLog(t, LogFlags{}, writer)
		log.Info("never read")
		log.Close()
	})
}
