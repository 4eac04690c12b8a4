package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A variable applies to every command with a flag of its name, and the job of lock inherits it. So a flag whose name
// means something else to another command has a separate variable, with the name of its command in it.

// separateFlags has those flags, by command. members reads WAIT, and put and scan refuse TTL and LIMIT.
var separateFlags = map[string][]string{"lock": {"ttl", "limit", "wait"}}

// variableMark is the annotation of a flag with a separate variable. It has the name that takes the place of the flag's.
const variableMark = "variable"

// separateVariable marks a flag if it is one of separateFlags.
func separateVariable(cmd *cobra.Command, f *pflag.Flag) {
	if slices.Contains(separateFlags[cmd.Name()], f.Name) {
		_ = cmd.Flags().SetAnnotation(f.Name, variableMark, []string{cmd.Name() + "-" + f.Name}) // the flag exists
	}
}

// variableOf returns the variable of a flag.
func (p *program) variableOf(f *pflag.Flag) string { return p.variable(variableKey(f)) }

// variableKey returns the name from which the variable of a flag is made.
func variableKey(f *pflag.Flag) string {
	if separate := f.Annotations[variableMark]; separate != nil {
		return separate[0]
	}
	return f.Name
}
