package cli_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	rediskv "github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/respapi"
)

// typedInput begins an input that is typed on the terminal, and is not the name of a file.
const typedInput = "typed:"

// onTerminal runs a command with a file as its input and a pseudo-terminal for both outputs, and returns what that got.
func onTerminal(t *testing.T, input string, args ...string) string {
	t.Helper()
	return serviceOnTerminal(t, kv.Service, input, args...)
}

func serviceOnTerminal(t *testing.T, service *quorate.Service, input string, args ...string) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("there are no pseudo-terminals: %v", err)
	}
	defer master.Close()
	check(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	in := terminal
	if keys, isTyped := strings.CutPrefix(input, typedInput); isTyped {
		_, err = master.WriteString(keys)
	} else {
		in, err = os.Open(input)
	}
	check(err)
	defer in.Close()
	go func() {
		defer terminal.Close()
		cli.Run(t.Context(), service, args, in, terminal, terminal, optionsOf(service)...)
	}()
	shown, _ := io.ReadAll(master) // it ends with an error when the terminal is closed
	return string(shown)
}

// The line of progress is erased before results and errors.
func TestProgress_OnTerminal(t *testing.T) {
	testkit.Concurrent(t)
	const file = "../node/testdata/backup-v1.qbk"
	const erased = `[^\n]*\r {10,}\r`
	node, keys := mustServe(t, inmem.New(kv.Service), func(c *respapi.Config) { c.Table = rediskv.Table() }), filepath.Join(t.TempDir(), "keys.json")
	must(t, os.WriteFile(keys, []byte(`{"key":"","value":1} {"key":"a","value":1}`), 0o600))
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"backup", "verify", file}, `\rverifying  0 B of 513 B \(0%\)` + erased + `made `},
		{[]string{"backup", "verify", "-"}, `\rverifying  0 B of 513 B \(0%\)` + erased + `made `},
		{[]string{"backup", "verify", "cli.go"}, `\rverifying ` + erased + `cli.go: this is not a backup\r\n$`},
		{[]string{"backup", "verify", file, "-o", "json"}, `\{"service"`},
		{[]string{"backup", "rows", file}, `\runpacking ` + erased + `\{"revision"[^\r]*(\r\n[^\r]*)*$`},
		{[]string{"restore", file, "--data-dir", t.TempDir()}, `\rrestoring ` + erased + `restored revision `},
		{[]string{"restore", "cli.go", "--data-dir", t.TempDir()}, `\rrestoring ` + erased + `cli.go: this is not a backup`},
		{[]string{"import", keys, "--addr", node}, `\rimporting  0 B of 42 B` + erased + `left out: line 1, key "": [^\n]*\n([^\n]*\r)?the import is incomplete`},
		{[]string{"import", "redis://" + node, "--addr", node}, `\rimporting  1 keys` + erased + `1\r\n$`},
		{[]string{"export", keys, "--addr", node}, `\rexporting ` + erased + `$`},
	} {
		if got := onTerminal(t, file, c.args...); !regexp.MustCompile("^" + c.want).MatchString(got) {
			t.Errorf("%v shows %q, want %s", c.args, got, c.want)
		}
	}
}
