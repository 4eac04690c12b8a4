package cli

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/kv"
)

// Each flag of each command reads its kind through package notation, also a flag that is added later.
func TestFlags_AllUseNotation(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	isPath := regexp.MustCompile(`-(file|dir|cert|key|ca|to)$|^(config|restore|svg)$`)
	spellings := map[string][2]string{
		"duration": {"1.5 days", "36h0m0s"}, "uint64": {" 010", "10"}, "int": {"-010", "-10"}, "bool": {"Yes", "true"},
		"stringSlice": {"a, b,\nc\r\n", "[a,b,c]"}, "stringToString": {" a=b ", "[a=b]"}, "entry|time": {"2026-12-21 14:03 UTC", "2026-12-21T14:03:00Z"},
		"size": {"1.5 MiB", "1572864"}, "path": {"~/a", filepath.Join(home, "a")},
	}
	unused := maps.Clone(spellings)
	for commands := []*cobra.Command{wholeProgram(kv.Service).rootCommand()}; len(commands) > 0; commands = commands[1:] {
		cmd := commands[0]
		commands = append(commands, cmd.Commands()...)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			kind := f.Value.Type()
			if isPath.MatchString(f.Name) {
				kind = "path"
			}
			spelling := spellings[kind]
			if c, ok := f.Value.(*settings.Choice); ok {
				spelling = [2]string{strings.ToUpper(c.Words[1]), c.Words[1]}
			}
			if settings.IsArgument(f) || kind == "string" || kind == "stringArray" || kind == "json" {
				return
			}
			delete(unused, kind)
			if err := f.Value.Set(spelling[0]); err != nil || spelling[0] == "" || f.Value.String() != spelling[1] {
				t.Errorf("%s --%s=%q is %q, %v", cmd.CommandPath(), f.Name, spelling[0], f.Value, err)
			}
		})
	}
	if len(unused) > 0 {
		t.Errorf("no flag is of the kinds %v", unused)
	}
}

func TestProtectNegatives(t *testing.T) {
	root := wholeProgram(kv.Service).rootCommand()
	for typed, want := range map[string]string{
		"incfloat f -0.5 --id x": "incfloat --id x -- f -0.5", "incfloat f -.5e3": "incfloat -- f -.5e3", "put k -inf": "put -- k -inf",
		"expire k -1s": "expire -- k -1s", "put k -99999999999999999999": "put -- k -99999999999999999999",
		"expire k --ttl -1s": "", "get -o json -": "", "service install serve --leader-priority -1": "",
	} {
		if got := strings.Join(protectNegatives(root, strings.Fields(typed)), " "); got != cmp.Or(want, typed) {
			t.Errorf("%s becomes %s", typed, got)
		}
	}
}
