package delay_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/delay"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestSyncs_DelaysChild(t *testing.T) {
	const by = 100 * time.Millisecond
	path := filepath.Join(t.TempDir(), "file")
	for _, call := range []string{"fsync", "fdatasync"} {
		cmd := exec.Command("dd", "if="+os.DevNull, "of="+path, "conv="+call)
		began := time.Now()
		syncs, err := delay.Syncs(func() time.Duration { return by }, cmd.Start)
		if errors.Is(err, errors.ErrUnsupported) {
			testkit.SkipMissing(t, "%v", err)
		}
		if err != nil {
			t.Fatal(err)
		}
		err = cmd.Wait()
		if took := time.Since(began); err != nil || took < by {
			t.Errorf("%s took %v, %v; want at least %v", call, took, err, by)
		}
		err = syncs.Close()
		if err != nil {
			t.Error(err)
		}
	}
}
