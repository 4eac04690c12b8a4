package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

var quotings = []struct {
	Shell      shell
	Word, Want string
}{
	{posixShell, "127.0.0.1:7301", "127.0.0.1:7301"},
	{posixShell, `{"k":"it's"}`, `'{"k":"it'\''s"}'`},
	{posixShell, `C:\data`, `'C:\data'`},
	{posixShell, "", "''"},
	{posixShell, "a#1", "a#1"},
	{powerShell, "#1", "'#1'"},
	{posixShell, "=a", "'=a'"},
	{posixShell, "[::1]:7301", "'[::1]:7301'"},
	{cmdShell, "", `""`},
	{windowsPowerShell, "", `'""'`},
	{powerShell, "", "''"},
	{powerShell, "~", "'~'"},
	{powerShell, "~/x", "'~/x'"},
	{powerShell, "-a.b", "'-a.b'"},
	{powerShell, "-a:b", "'-a:b'"},
	{powerShell, "--data-dir", "--data-dir"},
	{cmdShell, `C:\PROGRA~1\data`, `C:\PROGRA~1\data`},
	{cmdShell, `C:\my data\`, `"C:\my data\\"`},
	{cmdShell, `{"k":"\""}`, `"{\"k\":\"\\\"\"}"`},
	{cmdShell, `{"k":"a&%b%"}`, `^"{\^"k\^":\^"a^&^%b^%\^"}^"`},
	{windowsPowerShell, `{"k":"it's"}`, `'{\"k\":\"it''s\"}'`},
	{windowsPowerShell, `C:\my data\`, `'C:\my data\\'`},
	{powerShell, `{"k":"it’s $1"}`, `'{"k":"it’’s $1"}'`},
	{powerShell, `C:\my data\`, `'C:\my data\'`},
}

func TestShell_Quote(t *testing.T) {
	for _, tt := range quotings {
		if got := tt.Shell.quote(tt.Word); got != tt.Want {
			t.Errorf("%s: %s is typed as %s, want %s", tt.Shell, tt.Word, got, tt.Want)
		}
	}
}

func TestShell_Quote_InTheDashboard(t *testing.T) {
	testkit.Long(t)
	if runtime.GOOS == "windows" {
		t.Skip("the script of the dashboard is the same on every system, and Wine has no Node.js")
	}
	testkit.Program(t, "node")
	source, err := os.ReadFile("../web/ui/shell.js")
	if err != nil {
		t.Fatal(err)
	}
	cases, _ := json.Marshal(quotings)
	node := exec.Command("node", "--input-type=module")
	node.Stdin = strings.NewReader(fmt.Sprintf("%s\nfor (const c of %s) if (quoteFor(c.Shell, c.Word) !== c.Want) throw JSON.stringify(c);", source, cases))
	if out, err := node.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestShell_Command(t *testing.T) {
	const path = `C:\Program Files\quorate`
	for s, want := range map[shell]string{posixShell: "'" + path + "'", cmdShell: `"` + path + `"`, powerShell: "& '" + path + "'"} {
		if got := s.command(path); got != want {
			t.Errorf("%s: %s, want %s", s, got, want)
		}
	}
}

func TestGreet_IsForTheShell(t *testing.T) {
	for program, want := range map[string]string{
		"bash.exe":       `  curl http://a:1/v1/INC -d '{"key":"hits"}'`,
		"CMD.EXE":        `  curl http://a:1/v1/INC -d "{\"key\":\"hits\"}"`,
		"powershell.exe": `  curl.exe http://a:1/v1/INC -d '{\"key\":\"hits\"}'`,
		"pwsh.exe":       `  curl http://a:1/v1/INC -d '{"key":"hits"}'`,
	} {
		var out strings.Builder
		p := newProgram(kv.Service, "quorate", nil, &out, nil)
		p.shell, _ = shellOf(program)
		(&serverFlags{program: p}).greet(map[string]string{"http": "a:1"})
		if !strings.HasSuffix(out.String(), want+"\n") {
			t.Errorf("in %s the greeting is %s", program, &out)
		}
	}
}

func TestReadPassword_AsWindowsWritesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for _, content := range []string{"pä\r\n", "\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if password, err := readPassword("password-file", file); password != "pä" || err != nil {
			t.Errorf("%q has the password %q (%v)", content, password, err)
		}
	}
}
