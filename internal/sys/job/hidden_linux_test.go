package job_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/internal/test/testkit"
)

// init prepares an actor by the suffix of its name.
func init() {
	if os.Getenv(addrVariable) == "" || len(os.Args) < 2 {
		return
	}
	switch name := os.Args[1]; {
	case strings.HasSuffix(name, "-hidden"):
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	case strings.HasSuffix(name, "-named"):
		_ = os.WriteFile("/proc/self/comm", []byte("a) \x1b[2J\nb"), 0)
	case strings.HasSuffix(name, "-foreign"):
		_ = syscall.Setresuid(65531, 65531, 65531)
	}
}

// lockWithHidepid is lock for a caller whose /proc hides the processes that it may not trace. It may change its
// account, but kill no process of another account.
func (s *stage) lockWithHidepid(stderr *testkit.Buffer, names ...string) (mustExit func(want int)) {
	const script = `mount -t proc -o hidepid=2,gid=65530 proc /proc && exec setpriv --bounding-set=-sys_ptrace,-kill "$@"`
	confine := []string{"unshare", "--mount", "sh", "-c", script, "sh"}
	if out, err := exec.Command(confine[0], append(confine[1:], "true")...).CombinedOutput(); err != nil {
		testkit.SkipMissing(s.t, "it needs root and setpriv: %v: %s", err, out)
	}
	cmd := s.command(append(confine, self(append([]string{roleLock}, names...)...)...)...)
	cmd.Stderr = stderr
	mustExit = s.start(cmd)
	for _, name := range names {
		s.actor(name)
	}
	return mustExit
}

func mustWrite(t *testing.T, stderr *testkit.Buffer, text string) {
	t.Helper()
	testkit.WaitFor(t, "standard error has "+text, func() error {
		if !strings.Contains(stderr.String(), text) {
			return fmt.Errorf("it has %q", stderr.String())
		}
		return nil
	})
}

func TestRun_HiddenProcesses_AreSignaledAndKilled(t *testing.T) {
	s := newStage(t)
	names := []string{"worker-hidden", "worker", "worker-2-hidden", "detached-hidden", "grouped-hidden", "worker-2"}
	mustExit := s.lockWithHidepid(new(testkit.Buffer), names...)
	s.actor(roleLock).signal(syscall.SIGTERM)
	for _, name := range names[:3] {
		s.actor(name).mustReport(syscall.SIGTERM)
	}
	s.actor(roleLock).order("lose")
	mustExit(exitLost)
	s.mustHaveEnded(names...)
}

func TestRun_NamesWhatItWaitsFor(t *testing.T) {
	testkit.Long(t)
	s, stderr := newStage(t), new(testkit.Buffer)
	mustExit := s.lockWithHidepid(stderr, "worker", "detached-named", "worker-foreign")
	s.actor("worker").order("exit 0")
	foreign := fmt.Sprintf("%d (hidden);", s.actor("worker-foreign").pid)
	mustWrite(t, stderr, fmt.Sprintf(`exit too: %d "a) \x1b[2J\nb", %s`, s.actor("detached-named").pid, foreign))
	s.actor(roleLock).order("lose")
	mustWrite(t, stderr, "could not be killed: "+foreign)
	s.actor("worker-foreign").order("exit 0")
	mustExit(exitLost)
}
