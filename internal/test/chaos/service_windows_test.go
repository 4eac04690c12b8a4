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
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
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
	var timeoutMS, size uint32
	c.must(windows.QueryServiceConfig2(service.Handle, windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, (*byte)(unsafe.Pointer(&timeoutMS)), 4, &size))
	if timeoutMS < 60_000 || timeoutMS > 90_000 { // the default is 10 s, and 180 s in Wine
		t.Errorf("a shutdown waits for %d ms", timeoutMS)
	}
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

// The account of a service gets what an administrator has served before the installation, and restores or serves after it.
func TestService_Account_GetsTheData(t *testing.T) {
	if !*services {
		t.Skip("runs with -services")
	}
	parent := filepath.Join(t.TempDir(), "private") // Wine lets a file inherit rights even if its ACL says not to
	dir, name := filepath.Join(parent, "data"), fmt.Sprint("quorate-account-", os.Getpid())
	c := newAlone(t, dir)
	private, err := windows.SecurityDescriptorFromString("D:P(A;OICI;FA;;;OW)(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)")
	c.must(err)
	attributes := windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: private}
	c.must(windows.CreateDirectory(windows.StringToUTF16Ptr(parent), &attributes))
	serve := func() {
		c.start(0)
		c.count(0, 1)
		c.run("backup", "state.qbk", "--addr", c.nodes[0].config.RESP)
		c.stop(0)
	}
	expect := func(when, path string, want bool) {
		t.Helper()
		descriptor, err := windows.GetNamedSecurityInfo(filepath.Join(dir, path), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
		c.must(err)
		if strings.Contains(descriptor.String(), ";WD)") != want {
			t.Errorf("%s, %s has the ACL %s", when, path, descriptor)
		}
	}
	serve()
	expect("at first", ".", false)
	expect("at first", "node.json", false)

	// Of all grants, Wine keeps only those to Everyone. Windows would refuse that account, so the test edits the registry.
	c.run("service", "install", "--service-name", name, "serve", "--data-dir", dir)
	defer c.run("service", "uninstall", "--service-name", name)
	everyone, err := windows.CreateWellKnownSid(windows.WinWorldSid)
	c.must(err)
	account, _, _, err := everyone.LookupAccount("")
	c.must(err)
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SYSTEM\CurrentControlSet\Services\`+name, registry.SET_VALUE)
	c.must(err)
	defer key.Close()
	c.must(key.SetStringValue("ObjectName", account))
	c.must(platform.GrantAll(dir, everyone))
	expect("after a grant", "node.json", true)

	c.must(os.RemoveAll(dir))
	c.run("restore", "state.qbk", "--data-dir", dir)
	expect("after a restore", ".", true)
	c.must(os.RemoveAll(dir))
	serve()
	expect("after serve", ".", true)
}
