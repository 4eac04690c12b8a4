package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate"
)

type promote struct{ Plan string }

func (promote) Apply(*quorate.Tx) (int64, error) { return 1, nil }

// A program whose operation has the name of a later built-in command keeps its command line.
func TestReserved_OperationWins(t *testing.T) {
	for _, name := range []string{"upgrade", "migrate"} {
		service := quorate.Define("shop", quorate.Write[promote](strings.ToUpper(name), "Move a customer to a plan."))
		executor := &fake{service: service, reply: done}
		if r := runService(t.Context(), t, service, "", name, "status", "--addr", mustServe(t, executor)); r.exit != 0 || executor.last(t).Name != strings.ToUpper(name) {
			t.Errorf("%s: %+v", name, r)
		}
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte(`{"version":1,"node":"0102030405060708"}`), 0o600))
		advice := runService(t.Context(), t, service, "", "recover", "--data-dir", dir).log +
			runService(t.Context(), t, service, "", "status", "--addr", mustServe(t, executor, withStatus(finishDue))).out
		if !strings.Contains(advice, " quorate-"+name+" ") {
			t.Errorf("the advice does not name quorate-%s:\n%s", name, advice)
		}
		shadowed, plain := runService(t.Context(), t, service, "", "quorate-"+name, "--help"), run(t, "", "quorate-"+name, "--help")
		first, _, _ := strings.Cut(run(t, "", name, "--help").out, "\n")
		if first == "" || !strings.HasPrefix(shadowed.out, first) || !strings.HasPrefix(plain.out, first) {
			t.Errorf("quorate-%s prints %+v beside the operation, and %+v without it", name, shadowed, plain)
		}
	}
}
