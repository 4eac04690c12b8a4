package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A variable applies to every command with a flag of its name, and the job of lock inherits it. So a flag whose name
// means something else to another command has a separate variable, with the name of its command in it. Release
// v0.3.0 documented the plain variable, which therefore still applies if the separate one is not set.

// separateFlags has those flags, by command. put reads TTL, scan LIMIT, and members WAIT.
var separateFlags = map[string][]string{"lock": {"ttl", "limit", "wait"}}

// variableMark is the annotation of a flag with a separate variable. It has the name that takes the place of the flag's.
const variableMark = "variable"

// separateVariable marks a flag if it is one of separateFlags.
func separateVariable(cmd *cobra.Command, f *pflag.Flag) {
	if slices.Contains(separateFlags[cmd.Name()], f.Name) {
		_ = cmd.Flags().SetAnnotation(f.Name, variableMark, []string{cmd.Name() + "-" + f.Name}) // the flag exists
	}
}

// variableOf returns the variable of a flag that the help shows.
func (p *program) variableOf(f *pflag.Flag) string {
	if separate := f.Annotations[variableMark]; separate != nil {
		return p.variable(separate[0])
	}
	return p.variable(f.Name)
}

// jobEnvironment returns the environment for a child process. A plain variable that this command has taken for a flag
// with a separate one is renamed, so that it means the same to the child.
//
// Legacy(v0.3.0): only the plain variables, which that release documented, need to be renamed.
func (p *program) jobEnvironment() []string {
	environment := os.Environ()
	for _, f := range p.borrowed {
		plain := p.variable(f.Name)
		environment = slices.DeleteFunc(environment, func(pair string) bool {
			name, _, _ := strings.Cut(pair, "=")
			return strings.EqualFold(name, plain) // as Windows compares names
		})
		environment = append(environment, p.variableOf(f)+"="+os.Getenv(plain))
	}
	return environment
}
