package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/shellword"
)

func TestTypedFlag_LeavesOutWhatAShellCouldRun(t *testing.T) {
	got := screen.TypedFlag("tls-ca", "ca.pem", `C:\my data\ca.pem`, `\'; touch ran; #`, "$(touch ran)", `a\`)
	if want := ` --tls-ca ca.pem --tls-ca "C:\my data\ca.pem" --tls-ca TLS-CA --tls-ca TLS-CA --tls-ca TLS-CA`; got != want {
		t.Errorf("the flags are %s", got)
	}
}

func TestEscape_InTheDashboard(t *testing.T) {
	testkit.Long(t)
	if runtime.GOOS == "windows" {
		t.Skip("the script of the dashboard is the same on every system, and Wine has no Node.js")
	}
	testkit.Program(t, "node")
	source, err := os.ReadFile("../web/ui/shell.js")
	if err != nil {
		t.Fatal(err)
	}
	var cases [][]any
	for _, char := range "界😀’" + string(rune(0x202e)) + "\x00\n a7!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~" {
		for _, text := range []string{string(char), "a" + string(char), string(char) + "a"} {
			cases = append(cases, []any{text, shellword.IsPlain(text), shellword.Escape(text)})
		}
	}
	list, _ := json.Marshal(cases)
	node := exec.Command("node", "--input-type=module")
	node.Stdin = strings.NewReader(fmt.Sprintf(`%s
for (const [text, plain, word] of %s) {
  const json = inertJSON(JSON.stringify(text));
  if (isPlain(text) !== plain || escapeWord(text) !== word || JSON.parse(json) !== text || !/^"([\w .:,{}[\]/+=-]|\\[un])*"$/.test(json)) throw text;
}`, source, list))
	if out, err := node.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
