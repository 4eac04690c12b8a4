package job

import (
	"os"
	"testing"

	"golang.org/x/sys/windows"
)

// Only a packaged program makes createProcess take this path.
func TestCreateAndAdd_PutsTheProcessInTheJob(t *testing.T) {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p, err := newProcess(processSpec{path: path, args: []string{guardName}}.createAndAdd)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if !hasProcesses(p.job) {
		t.Fatal("the job is empty")
	}
	if err := windows.TerminateJobObject(p.job, 7); err != nil {
		t.Fatal(err)
	}
	if code, err := p.wait(); code != 7 || err != nil {
		t.Errorf("exit code %d, %v", code, err)
	}
}
