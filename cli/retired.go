package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/calls/callargs"
)

// Release v0.6.0 read some variables and words that this release does not. Most such command lines now fail by
// themselves. This file refuses the others, which would succeed with another meaning: without a condition, an expiry
// or TLS, at another address, or with another value.

// retiredFlagVariables has the former variable of a flag, without the prefix of the service.
var retiredFlagVariables = map[string]string{"tls-cert": "resp-cert", "tls-key": "resp-key"}

// refuseRetiredVariables fails if a retired variable would have set a flag that nothing else has set.
func (p *program) refuseRetiredVariables(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if err != nil || f.Changed || f.Name == "help" || isArgument(f) {
			return
		}
		// The flag's own name matters if the flag has a separate variable, as --ttl of lock has.
		err = p.refuseVariable(f.Name, p.variableOf(f))
		if former, ok := retiredFlagVariables[f.Name]; ok && err == nil {
			err = p.refuseVariable(former, p.variableOf(f))
		}
	})
	return err
}

// refuseBuiltInVariables fails if a service that only has the name of the built-in one would have taken a flag from a
// variable of the built-in one. Such a variable won over the service's own, so only the command line makes it harmless.
func (p *program) refuseBuiltInVariables(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if err == nil && !f.Changed && f.Name != "help" && !isArgument(f) {
			err = p.refuseBuiltInVariable(variableKey(f), p.variableOf(f))
		}
	})
	return err
}

// refuseVariable fails if the variable for a name is set.
func (p *program) refuseVariable(name, replacement string) error {
	if variable := p.variable(name); os.Getenv(variable) != "" {
		return retiredVariable(variable, replacement)
	}
	return p.refuseBuiltInVariable(name, replacement)
}

func (p *program) refuseBuiltInVariable(name, replacement string) error {
	if variable := variableName(builtInName, name); p.namedKV() && !p.hasKV && os.Getenv(variable) != "" {
		return retiredVariable(variable, replacement)
	}
	return nil
}

func retiredVariable(variable, replacement string) error {
	return usage("this command no longer reads the environment variable %s: unset it, and use %s instead", variable, replacement)
}

// shortForm is a command line of an operation whose options had variables. It applied to the operation of any service
// that has the same name and accepts the same fields.
type shortForm struct {
	fields string // a sample in JSON
	// hasWords reports whether the form has this number of words.
	hasWords func(count int) bool
	// options is the flags that the form may have. Each had a variable.
	options []string
}

// shortForms has the forms by the name of the operation.
var shortForms = map[string]shortForm{
	"PUT":  {`{"key":"k","value":"v","ttl":1,"nx":true,"xx":true}`, func(n int) bool { return n == 2 }, []string{"string", "ttl", "nx", "xx"}},
	"MPUT": {`{"pairs":["k","v"],"nx":true}`, func(n int) bool { return n > 0 && n%2 == 0 }, []string{"string", "nx"}},
	"CAS":  {`{"key":"k","expect":"v","value":"w"}`, func(n int) bool { return n == 2 || n == 3 }, []string{"string"}},
	"SCAN": {`{"prefix":"p","after":"a","limit":1,"values":true}`, func(n int) bool { return n <= 1 }, []string{"limit", "values"}},
}

// refuseRetiredForms makes the command of an operation check its short form before it runs.
func (p *program) refuseRetiredForms(given *argumentFlags) {
	form, ok := shortForms[given.op.Name()]
	if !ok {
		return
	}
	if _, err := callargs.FromJSON(given.op, []byte(form.fields)); err != nil {
		return
	}
	run := given.cmd.RunE
	given.cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if f := cmd.Flags().Lookup("string"); given.op.Name() == "CAS" && len(words) == 3 && f != nil && f.Changed && !isField(f) {
			return usage("with --string, write cas KEY NEW --expect OLD") // the words were KEY OLD NEW
		}
		isOther := func(f *argumentFlag) bool { return len(f.texts) > 0 && !slices.Contains(form.options, f.name) }
		if given.asJSON || !form.hasWords(len(words)) || slices.ContainsFunc(given.flags, isOther) {
			return run(cmd, words)
		}
		if err := p.checkShortForm(given, form, words); err != nil {
			return err
		}
		return run(cmd, words)
	}
}

func (p *program) checkShortForm(given *argumentFlags, form shortForm, words []string) (err error) {
	for _, name := range form.options {
		f := given.cmd.Flags().Lookup(name)
		isTyped := f != nil && f.Changed
		switch {
		case name == "string" && f != nil && isField(f):
		case name == "string" && isTyped:
			err = checkStringWords(given, words)
		case name == "string" && f == nil: // only the key-value service has the flag
			err = p.refuseVariable(name, "an argument of type string")
		case !isTyped:
			err = p.refuseVariable(name, "--"+name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkStringWords refuses the words to which --string gave another meaning, whether the flag was true or false.
func checkStringWords(given *argumentFlags, words []string) error {
	if given.escaped || given.op.Name() == "CAS" { // two words after cas have always been text
		return nil
	}
	isPairs, flag := given.op.Name() == "MPUT", "--value"
	if isPairs {
		flag = "--pairs, like each other word"
	}
	for i, word := range words {
		switch isKey := i%2 == 0; {
		case !isKey && strings.HasPrefix(word, "@"):
			return usage("with --string, %.64q no longer names a file: for the file, write - and redirect standard input; for the text, pass it with %s", word, flag)
		case isKey && isPairs && word == "-":
			return usage("with --string, the key - is ambiguous: for a dash, add --escaped")
		}
	}
	return nil
}
