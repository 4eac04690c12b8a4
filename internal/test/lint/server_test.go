package lint_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// A program that embeds a server links no command line, no S3 client and no service but its own.
func TestServer_LinksNoProgram(t *testing.T) {
	testkit.Long(t)
	list := exec.Command("go", "list", "-deps", "./server")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	deps := strings.Fields(string(out))
	if err != nil || !slices.Contains(deps, module+"/backup") {
		t.Fatalf("go list -deps ./server does not name package backup: %v", err)
	}
	for _, dep := range deps {
		for _, unwanted := range []string{"github.com/spf13", "github.com/aws", "github.com/KimMachineGun", "net/http/pprof", module + "/backup/s3", module + "/cli", module + "/kv"} {
			if within(dep, unwanted) {
				t.Errorf("package server links %s", dep)
			}
		}
	}
}
