//go:build long

package chaos

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
)

var services = flag.Bool("services", false, "install a service for a moment, which needs an administrator")

// A node is installed with relative paths, started, told to reopen its log, stopped, broken and removed.
func TestService(t *testing.T) {
	if !*services {
		t.Skip("runs with -services")
	}
	c := newAlone(t, "my data")
	name, log := fmt.Sprint("quorate-test-", os.Getpid()), filepath.Join(c.dir, "service.log")
	install := append(append([]string{"service", "install", "--service-name", name}, c.nodes[0].config.args()...), "--log-file", "service.log")
	uninstall := []string{"service", "uninstall", "--service-name", name}
	refused := func(args []string, want string) {
		t.Helper()
		if out, err := exec.Command(binary, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v: %s", args, err, out)
		}
	}
	refused(uninstall, "there is no service")
	c.run(install...)
	t.Cleanup(func() { _ = exec.Command(binary, uninstall...).Run() }) // if the test has not
	refused(install, "already")

	manager, err := mgr.Connect()
	c.must(err)
	defer manager.Disconnect()
	service, err := manager.OpenService(name)
	c.must(err)
	defer service.Close()
	control := func(request svc.Cmd) {
		t.Helper()
		_, err := service.Control(request)
		c.must(err)
	}
	awaitState := func(state svc.State) (status svc.Status) {
		t.Helper()
		testkit.WaitFor(t, fmt.Sprint("state ", state), func() (err error) {
			if status, err = service.Query(); err == nil && status.State != state {
				err = fmt.Errorf("the status is %+v", status)
			}
			return err
		})
		return status
	}

	c.must(service.Start())
	awaitState(svc.Running)
	c.count(0, 1)
	c.must(os.Rename(log, log+".1"))
	control(svc.ParamChange)
	awaitText(t, log, "msg=reopened")
	control(svc.Stop)
	if status := awaitState(svc.Stopped); status.Win32ExitCode != 0 {
		t.Errorf("after a stop the status is %+v", status)
	}
	awaitText(t, log, "msg=stopping")

	// A restart does not help a node without its log. A service that reports its end is not restarted.
	wal := filepath.Join(c.dir, "my data", "wal")
	c.must(os.Rename(wal, wal+".away"))
	_ = service.Start() // which may see that it has ended
	if status := awaitState(svc.Stopped); status.Win32ExitCode != uint32(windows.ERROR_SERVICE_SPECIFIC_ERROR) || status.ServiceSpecificExitCode != 9 {
		t.Errorf("without its log the status is %+v", status)
	}
	c.must(os.Rename(wal+".away", wal))

	c.must(service.Start())
	c.count(0, 2)
	c.run(uninstall...)
	if content := awaitText(t, log, "msg=stopping"); strings.Count(content, "msg=stopping") != 2 {
		t.Errorf("uninstall has not stopped the node: %s", content)
	}
}

// Windows restarts a service whose process ends without reporting it, and so with an exit code of its own.
func TestService_Failure_EndsTheProcess(t *testing.T) {
	if !*services {
		t.Skip("runs with -services")
	}
	c := newAlone(t, t.TempDir())
	name := fmt.Sprint("quorate-failing-", os.Getpid())
	c.run(append([]string{"service", "install", "--service-name", name}, c.nodes[0].config.args()...)...)
	manager, err := mgr.Connect()
	c.must(err)
	defer manager.Disconnect()
	service, err := manager.OpenService(name)
	c.must(err)
	defer service.Close()
	defer service.Delete() // uninstall would wait: Wine does not notice the end of the process
	c.must(service.Start())
	c.count(0, 1)
	status, err := service.Query()
	c.must(err)
	process, err := os.FindProcess(int(status.ProcessId))
	c.must(err)

	c.must(platform.Patiently(func() error { return os.Remove(filepath.Join(c.nodes[0].config.Dir, "node.json")) }))
	if ended, err := process.Wait(); err != nil || ended.ExitCode() != 1 {
		t.Errorf("the process ended with %v (%v)", ended, err)
	}
}
