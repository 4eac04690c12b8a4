package api_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// The examples of release v0.1.0 compile unchanged, in a module of their own, and pass their tests.
func TestFirstRelease_Examples(t *testing.T) {
	testkit.Long(t)
	if strconv.IntSize < 64 {
		t.Skip("the examples contain a node, which does not build for 32 bits")
	}
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	released := func(name string) string {
		t.Helper()
		text, found := testkit.ReleaseNamed(t, "v0.1.0").File(t, "examples/"+name)
		if !found {
			t.Fatalf("v0.1.0 has no example %s", name)
		}
		return text
	}
	fixes := strings.NewReplacer( // from docs/releases/v0.1.0.md
		"quoratetest.Local(", "quoratetest.NewLocal(", "quoratetest.Cluster(", "quoratetest.NewCluster(",
		"quoratetest.NewTx(t)", "quoratetest.NewTx(t, service)", ", quorate.Stale(n, time.Minute)}", "}",
	)
	write("bank/cluster_test.go", fixes.Replace(released("bank/cluster_test.go")))
	for _, example := range []string{"bank", "limiter", "locks"} {
		write(example+"/main.go", released(example+"/main.go"))
		write(example+"/main_test.go", fixes.Replace(released(example+"/main_test.go")))
	}
	here, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	write("go.mod", "module user\n\ngo 1.26\n")
	write("go.work", "go 1.26\n\nuse .\nuse "+strconv.Quote(here)+"\n")
	// The first two pass 0 for a field with a default, which v0.2.0 replaces. The others take seconds.
	const skipped = "^(TestWhatMakesNoSenseIsRefused|TestTTLIsBounded|TestBankIsLinearizableUnderFaults|TestSumNeverChangesInAnyView)$"
	test := exec.Command("go", "test", "-mod=readonly", "-vet=off", "-count=1", "-skip", skipped, "./...")
	test.Dir, test.Env = dir, append(os.Environ(), "GOWORK="+filepath.Join(dir, "go.work"))
	if out, err := test.CombinedOutput(); err != nil || strings.Count(string(out), "ok  \tuser/") != 3 {
		t.Errorf("%v\n%s", err, out)
	}
}
