package settings

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/text/notation"
)

// UseNotation lets package notation parse the durations, numbers, switches and lists among the flags. Variables and the
// configuration file set the same flags, so all three accept the same texts.
func UseNotation(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case ownParser, *PositiveDuration, *ByteSize, typedValue, typedList:
			return
		}
		switch f.Value.Type() {
		case "duration":
			f.Value = typedValue{f.Value, canonical(notation.Duration)}
		case "int", "int64":
			f.Value = typedValue{f.Value, canonical(notation.Int)}
		case "uint", "uint64":
			f.Value = typedValue{f.Value, canonical(notation.Uint)}
		case "bool":
			f.Value = typedValue{f.Value, canonical(notation.Bool)}
		case "stringToString":
			f.Value = typedValue{f.Value, canonicalPairs}
		case "stringSlice":
			f.Value = typedList{typedValue{f.Value, canonicalList}, f.Value.(pflag.SliceValue)}
		}
	})
}

// ownParser is a value of a flag that gets its text as it was typed, whatever its Type says.
type ownParser interface{ ParsesItself() }

// typedValue is a value of pflag that gets each text in the form which pflag parses.
type typedValue struct {
	pflag.Value
	canonical func(text string) (string, error)
}

// Set implements pflag.Value.
func (v typedValue) Set(text string) error {
	text, err := v.canonical(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

func (v typedValue) plain() pflag.Value { return v.Value }

// typedList is typedValue for a list.
type typedList struct {
	typedValue
	pflag.SliceValue
}

func canonical[T any](parse func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := parse(text)
		return fmt.Sprint(value), err
	}
}

func canonicalList(text string) (string, error) {
	items, err := notation.List(text)
	return notation.FormatList(items), err
}

// canonicalPairs is canonicalList for items of the form KEY=VALUE. pflag takes a single pair as it is.
func canonicalPairs(text string) (string, error) {
	if strings.Count(text, "=") == 1 {
		return strings.TrimSpace(text), nil
	}
	return canonicalList(text)
}

// ForHelp returns a flag with the value of pflag, whose type tells pflag that a default such as [] is not worth printing.
func ForHelp(f *pflag.Flag) *pflag.Flag {
	shown := *f
	if typed, ok := f.Value.(interface{ plain() pflag.Value }); ok {
		shown.Value = typed.plain()
	}
	if shown.Value.Type() == "bool" { // without its method IsBoolFlag, for which pflag would append [=true|false] to the name
		shown.Value = struct{ pflag.Value }{shown.Value}
	}
	return &shown
}

// KeepHelpPlain applies ForHelp to a command before its help is printed, which ends the program.
func KeepHelpPlain(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { *f = *ForHelp(f) })
		help(cmd, args)
	})
}

// BadFlag explains which values a flag accepts.
func BadFlag(_ *cobra.Command, err error) error {
	bad, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	f := bad.GetFlag()
	return failure.Usage("--%s %s", f.Name, describeInvalid(f, bad.GetValue(), bad.Unwrap()))
}

// describeInvalid continues a sentence about a flag, variable or key whose text was refused.
func describeInvalid(f *pflag.Flag, text string, err error) string {
	if f.Name == "secret-file" { // by mistake, the text may be the secret itself
		return err.Error()
	}
	return fmt.Sprintf("is %q: %v", text, err)
}

// pathValue is a flag that names a file, a directory or a location in S3.
type pathValue string

// PathVar adds a flag for a path. Its default is the current value.
func PathVar(flags *pflag.FlagSet, path *string, name, usage string) {
	flags.Var((*pathValue)(path), name, usage)
}

// String implements pflag.Value.
func (p *pathValue) String() string { return string(*p) }

// Set implements pflag.Value.
func (p *pathValue) Set(text string) error {
	path, err := notation.Path(text)
	if err != nil {
		return fmt.Errorf("the path %w", err)
	}
	*p = pathValue(path)
	return nil
}

// Type implements pflag.Value.
func (p *pathValue) Type() string { return "string" }

// ByteSize is a flag for a number of bytes.
type ByteSize uint64

// String implements pflag.Value.
func (s *ByteSize) String() string { return strconv.FormatUint(uint64(*s), 10) }

// Set implements pflag.Value.
func (s *ByteSize) Set(text string) error {
	n, err := notation.Size(text)
	*s = ByteSize(n)
	return err
}

// Type implements pflag.Value.
func (s *ByteSize) Type() string { return "uint64" }

// Choice is a flag with a fixed set of values.
type Choice struct {
	Value string
	Words []string
}

// OneOf returns a choice among words with its default.
func OneOf(value string, words ...string) Choice { return Choice{value, words} }

// String implements pflag.Value.
func (c *Choice) String() string { return c.Value }

// Set implements pflag.Value.
func (c *Choice) Set(word string) error {
	for _, known := range c.Words {
		if IsChoice(word, known) {
			c.Value = known
			return nil
		}
	}
	return fmt.Errorf("must be one of %s", strings.Join(c.Words, ", "))
}

// IsChoice reports whether a text names a choice.
func IsChoice(text, word string) bool { return strings.EqualFold(strings.TrimSpace(text), word) }

// Type implements pflag.Value.
func (c *Choice) Type() string { return strings.Join(c.Words, "|") }

// PositiveDuration is a duration flag over 0. 0 means that it is not set.
type PositiveDuration time.Duration

// String implements pflag.Value.
func (s *PositiveDuration) String() string {
	if *s == 0 {
		return ""
	}
	return time.Duration(*s).String()
}

// Set implements pflag.Value.
func (s *PositiveDuration) Set(text string) error {
	d, err := parsePositiveDuration(text)
	*s = PositiveDuration(d)
	return err
}

// Type implements pflag.Value.
func (s *PositiveDuration) Type() string { return "duration" }

func parsePositiveDuration(text string) (time.Duration, error) {
	d, err := notation.Duration(text)
	if err != nil || d <= 0 {
		return 0, errors.New("must be a positive duration such as 500ms")
	}
	return d, nil
}

// AddYieldingFlag adds a flag under its reserved name, and under its own name unless that is taken. It returns the name that the
// help shows. If bare is not empty, it is the value of the flag without one.
func AddYieldingFlag(cmd *cobra.Command, value pflag.Value, own, bare, usage string) (shown string) {
	flags := cmd.Flags()
	for _, name := range []string{own, ReservedPrefix + own} {
		if flags.Lookup(name) != nil {
			continue
		}
		f := flags.VarPF(value, name, "", usage)
		f.Hidden, f.NoOptDefVal = shown != "", bare
		f.Annotations = map[string][]string{ArgumentMark: nil}
		shown = cmp.Or(shown, name)
	}
	return shown
}
