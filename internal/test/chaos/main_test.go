package chaos

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

var size = flag.String("torture", "small", "how much: small, full, or how long the whole run may take, such as 10m")

// began is when the process started.
var began = time.Now()

// nodeVariable is the environment variable that makes this program run a node. It holds a
// nodeConfig.
const nodeVariable = "QUORATE_TORTURE_NODE"

// count returns the number of operations of a test, which is small by default.
func count(small, full int) int {
	if *size == "full" {
		return full
	}
	return small
}

// skipSmall skips a test in the small size if the simulator, or a test that stays, has the same faults.
func skipSmall(t *testing.T) {
	t.Helper()
	if *size == "small" {
		t.Skip("runs with -torture=1m or more")
	}
}

// lasting returns how long the whole run shall take according to -torture, or 0 if it names no
// time.
func lasting() (time.Duration, error) {
	if *size == "small" || *size == "full" {
		return 0, nil
	}
	lasts, err := time.ParseDuration(*size)
	if err == nil && lasts < time.Minute {
		err = fmt.Errorf("%v is too short: the other tests take a minute", lasts)
	}
	if limit := flag.Lookup("test.timeout").Value.(flag.Getter).Get().(time.Duration); err == nil && limit != 0 && lasts > limit {
		err = fmt.Errorf("go test stops after %v: add -timeout %v", limit, lasts+time.Minute)
	}
	return lasts, err
}

// binary is the path of the program under test, which is built once.
var binary string

var built = flag.String("binary", "", "the program under test, where there is no Go to build it")

func TestMain(m *testing.M) {
	if config := os.Getenv(nodeVariable); config != "" {
		os.Exit(runNode(config))
	}
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if _, err := lasting(); err != nil {
		fmt.Fprintf(os.Stderr, "-torture=%s: %v\n", *size, err)
		return 2
	}
	if binary = *built; binary != "" {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "torture")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "quorate")
	if runtime.GOOS == "windows" {
		binary += ".exe"
	}
	build := exec.Command("go", "build", "-o", binary, "github.com/quorate/quorate/cmd/quorate")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build the binary: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}
