package shellword_test

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/shellword"
)

func awkwardTexts() []string {
	texts := []string{`\'; touch ran; #`, "a’; touch ran; #", `"&touch ran&"`, "$(touch ran)", "%PATH%", "--%", "-a.b", "=ls", "~", "@a", "1e3", "0x10", "1kb", "007", "a#1", `C:\my data\x`, "[::1]:7301"}
	random := rand.New(rand.NewPCG(1, 1))
	alphabet := []rune("aa77 !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~\n\t\x00\x1b界‘’“”–")
	for range 500 {
		text := make([]rune, 1+random.IntN(5))
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		texts = append(texts, string(text))
	}
	return texts
}

func TestEncodings_KeepTheText(t *testing.T) {
	for _, text := range awkwardTexts() {
		word := shellword.Escape(text + "\xff")
		if back, err := shellword.Unescape(word); back != text+"\xff" || err != nil || !shellword.IsPlain(word) {
			t.Errorf("%q becomes %s, and then %q: %v", text, word, back, err)
		}
		quoted, _ := json.Marshal(text)
		var back string
		if err := json.Unmarshal([]byte(shellword.JSON(string(quoted))), &back); back != text || err != nil {
			t.Errorf("%q becomes %q in JSON: %v", text, back, err)
		}
	}
	for _, word := range []string{"+", "a+2", "+zz", "++20"} {
		if text, err := shellword.Unescape(word); err == nil {
			t.Errorf("%s is read as %q", word, text)
		}
	}
}

func TestWords_InRealShells(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs printf")
	}
	var typed, want []string
	for _, text := range awkwardTexts() {
		quoted, _ := json.Marshal(text)
		escaped, inert := shellword.Escape(text), shellword.JSON(string(quoted))
		typed, want = append(typed, escaped, "'"+inert+"'"), append(want, escaped, inert)
		if word := shellword.Or(text, ""); word != "" {
			typed, want = append(typed, word), append(want, text)
		}
	}
	for _, shell := range []string{"sh", "bash", "zsh", "fish", "pwsh"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil && shell != "sh" {
				t.Skip("this shell is optional")
			}
			dir := t.TempDir()
			script := filepath.Join(dir, "script.ps1")
			printf := "printf" // built in, so the test needs no further program
			if shell == "pwsh" {
				printf = "env printf"
			}
			if err := os.WriteFile(script, []byte(printf+` '%s\n' `+strings.Join(typed, " ")+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command(testkit.Program(t, shell), script)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "HOME="+dir, "LC_ALL=C.UTF-8", "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off")
			out, err := cmd.CombinedOutput()
			got := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
			for i := range min(len(got), len(want)) {
				if got[i] != want[i] {
					t.Fatalf("%s arrives as %q (%v)", typed[i], got[i], err)
				}
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%d of %d words arrive: %v", len(got), len(want), err)
			}
		})
	}
}
