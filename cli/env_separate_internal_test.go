package cli

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// One variable must not set flags with different meanings. Flags with the same type and help text are taken to have the same meaning.
func TestVariables_HaveOneMeaning(t *testing.T) {
	// These flags mean the same to each command, although their help differs.
	same := []string{"addr", "config", "data-dir", "history", "http", "output", "peer", "resp", "secret-file", "timeout", "until"}
	p := newProgram(programService, "quorate", nil, nil, nil)
	meanings := make(map[string]map[string]string) // by variable and meaning: a command
	add := func(variable, meaning, command string) {
		if meanings[variable] == nil {
			meanings[variable] = make(map[string]string)
		}
		meanings[variable][meaning] = command
	}
	for _, name := range []string{"string", "ttl", "nx", "xx", "limit", "values"} {
		add(p.variable(name), "retired", "put, mput, cas or scan")
	}
	add(p.variable("lock-token"), "the token", "the job of lock")
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !isArgument(f) && !slices.Contains(same, f.Name) {
				add(p.variableOf(f), f.Value.Type()+" "+f.Usage, cmd.CommandPath())
			}
		})
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(p.rootCommand())
	for variable, found := range meanings {
		if len(found) > 1 {
			t.Errorf("%s has different meanings in %q: rename the new flag, or add it to separateFlags", variable, slices.Sorted(maps.Values(found)))
		}
	}
}

func TestSeparateVariables_SetTheirFlags(t *testing.T) {
	for _, c := range []struct{ variables, args, flag string }{
		{"QUORATE_LOCK_TTL=4s", "", "ttl=4s"},
		{"QUORATE_LOCK_TTL=4s QUORATE_TTL=1h", "", "ttl=4s"},
		{"QUORATE_TTL=1h", "--ttl 4s", "ttl=4s"},
		{"QUORATE_LOCK_LIMIT=3", "", "limit=3"},
		{"QUORATE_LOCK_WAIT=5s QUORATE_WAIT=1s", "", "wait=5s"},
	} {
		t.Run(c.variables, func(t *testing.T) {
			for pair := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			p := newProgram(programService, "quorate", nil, nil, nil)
			lock, _, err := p.rootCommand().Find([]string{"lock"})
			if err == nil {
				err = lock.ParseFlags(strings.Fields(c.args))
			}
			if err == nil {
				err = lock.ValidateArgs([]string{"job"})
			}
			if err != nil {
				t.Fatal(err)
			}
			if name, want, _ := strings.Cut(c.flag, "="); lock.Flags().Lookup(name).Value.String() != want {
				t.Errorf("--%s is %v, want %s", name, lock.Flags().Lookup(name).Value, want)
			}
		})
	}
}
