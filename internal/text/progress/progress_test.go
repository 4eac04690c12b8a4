package progress_test

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/text/progress"
)

// terminal follows carriage returns, and keeps what its line showed after each write.
type terminal struct {
	line   []byte
	column int
	shown  []string
}

func (t *terminal) Write(p []byte) (int, error) {
	for _, b := range p {
		if b == '\r' {
			t.column = 0
			continue
		}
		if t.column == len(t.line) {
			t.line = append(t.line, 0)
		}
		t.line[t.column] = b
		t.column++
	}
	t.shown = append(t.shown, strings.TrimRight(string(t.line), " "))
	return len(p), nil
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen terminal
		m := progress.Show(&screen)
		pass(time.Second)
		m.Set("restoring", 0, 3_400_000_000)
		m.Set("restoring", 1_200_000_000, 3_400_000_000)
		pass(time.Second) // the task hangs
		m.Set("restoring", 3_400_499_999, 3_400_000_000)
		pass(500 * time.Millisecond)
		w := m.Writer("writing", io.Discard)
		io.WriteString(w, "rows")
		io.WriteString(w, strings.Repeat("x", 999_995))
		pass(500 * time.Millisecond)
		m.Stop()
		m.Set("too late", 1, 2)
		m.Stop()
		want := []string{
			"restoring  0 B of 3.4 GB (0%)  0s",
			"restoring  1.2 GB of 3.4 GB (35%)  2.4 GB/s  0s",
			"restoring  1.2 GB of 3.4 GB (35%)  0 B/s  1s",
			"restoring  3.4 GB  4.4 GB/s  1s",
			"writing  4 B  0s",
			"writing  1.0 MB  2.0 MB/s  0s",
			"",
		}
		if got := slices.Compact(screen.shown); !slices.Equal(got, want) || screen.column != 0 {
			t.Errorf("the cursor is in column %d after\n%s", screen.column, strings.Join(got, "\n"))
		}
	})
}

func TestMeter_Reader_File(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, err := os.Open("progress.go")
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		var screen terminal
		m := progress.Show(&screen)
		r := m.Reader("reading", file)
		if named, ok := r.(interface{ Name() string }); !ok || named.Name() != "progress.go" {
			t.Error("the reader has lost the name of its file")
		}
		if _, err := io.Copy(io.Discard, r); err != nil {
			t.Fatal(err)
		}
		pass(500 * time.Millisecond)
		m.Stop()
		if !strings.Contains(screen.shown[1], "(100%)") {
			t.Errorf("the terminal showed %q", screen.shown)
		}
	})
}

func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := progress.Log(slog.New(slog.NewTextHandler(&log, nil)))
		io.CopyN(io.Discard, m.Reader("restoring", strings.NewReader("backup")), 4)
		pass(25 * time.Second)
		m.Stop()
		if got := log.String(); strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "msg=restoring bytes=4 took=20s total_bytes=6\n") {
			t.Errorf("the log is\n%s", got)
		}
	})
}

func TestShow_KeysAndAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen terminal
		m := progress.Show(&screen)
		defer m.Stop()
		m.SetKeys("importing", 0, 4000)
		m.Aside(func() { screen.shown = append(screen.shown, "aside") })
		m.SetKeys("importing", 1000, 4000)
		pass(500 * time.Millisecond)
		want := []string{"importing  0 keys of 4000 keys (0%)  0s", "", "", "aside", "importing  1000 keys of 4000 keys (25%)  2000 keys/s  0s"}
		if !slices.Equal(screen.shown, want) {
			t.Errorf("the terminal has shown %q", screen.shown)
		}
	})
}
