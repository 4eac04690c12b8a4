package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

const serviceAccount, otherAccount = 65532, 65531

// Whatever root does in a data directory, the files belong to the account of the service.
func TestDataDir_OfAnotherAccount(t *testing.T) {
	top, err := os.MkdirTemp("", "owner") // other accounts cannot enter t.TempDir
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	t.Cleanup(func() { _ = os.RemoveAll(top) })
	if err := os.Chown(top, serviceAccount, serviceAccount); err != nil {
		testkit.SkipMissing(t, "it needs root: %v", err)
	}
	dir := filepath.Join(top, "new", "data")
	eachFile := func(visit func(path string, uid uint32)) {
		check(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				visit(path, info.Sys().(*syscall.Stat_t).Uid)
			}
			return err
		}))
	}
	mustBelongToService := func(after string) {
		t.Helper()
		eachFile(func(path string, uid uint32) {
			if uid != serviceAccount && path != dir {
				t.Errorf("after %s, %s belongs to %d", after, path, uid)
			}
		})
	}
	run := func(uid uint32, args ...string) (string, error) {
		cmd := exec.Command("/proc/self/exe", append(args, "--data-dir", dir)...)
		cmd.Args[0], cmd.Dir, cmd.Stdin = "quorate", top, strings.NewReader(`{"revision":1}`+"\n")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	mustRun := func(uid uint32, args ...string) {
		t.Helper()
		if out, err := run(uid, args...); err != nil {
			t.Fatalf("%s as %d: %v: %s", args[0], uid, err, out)
		}
		mustBelongToService(args[0])
	}
	mustRefuse := func(args ...string) {
		t.Helper()
		if out, err := run(otherAccount, args...); err == nil || !strings.Contains(out, "belongs to the account 65532") {
			t.Errorf("%s as another account: %v: %s", args[0], err, out)
		}
		mustBelongToService("a refused " + args[0])
	}

	mustRun(0, "restore", "-")
	check(os.Chown(dir, 0, 0)) // as a volume of a container
	for _, path := range []string{top, filepath.Dir(dir), dir} {
		check(os.Chmod(path, 0o777))
	}
	http := testkit.FreeAddr(t)
	serve := []string{"serve", "--http", http, "--peer", testkit.FreeAddr(t)}
	node := procs.New(t, "quorate", append(serve, "--data-dir", dir)...)
	node.MustStart()
	testkit.WaitFor(t, "the node serves", func() error { return exec.Command("quorate", "health", "--http", http).Run() })
	check(node.Signal(syscall.SIGTERM))
	check(node.Wait(testkit.Timeout))
	mustBelongToService("serve")
	mustRun(0, "recover", "--yes")
	mustRun(serviceAccount, "recover", "--yes")
	mustRefuse(serve...)
	eachFile(func(path string, _ uint32) { check(os.Chmod(path, 0o777)) })
	mustRefuse("recover", "--yes")
}
