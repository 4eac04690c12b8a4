package screen

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/windows"
)

func TestEnableEscapes(t *testing.T) {
	if os.Getenv("HAS_CONSOLE") == "" { // run again, with a console of its own
		again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "HAS_CONSOLE=1")
		again.SysProcAttr = &windows.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
		if out, err := again.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	for name, want := range map[string]bool{"CONOUT$": true, os.DevNull: false} {
		out, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		_, before, _ := consoleOf(out)
		restore, ok := EnableEscapes(out)
		_, during, _ := consoleOf(out)
		restore()
		_, after, _ := consoleOf(out)
		if follows := during&windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING != 0; ok != want || follows != want || IsTerminal(out) != want || after != before {
			t.Errorf("%s: %v, with the modes %#x, %#x and %#x", name, ok, before, during, after)
		}
	}
}
