package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/legacy"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// Legacy(v0.1.0): this file accepts the command lines and variables of that release. The help shows none of them. A
// command line that release v0.2.0 accepts keeps the meaning that it has there.

// fromOldVariables sets --tls-cert and --tls-key from the variables of their former names, unless
// something else has set them.
//
// Deprecated: use the variables of --tls-cert and --tls-key.
func (p *program) fromOldVariables(flags *pflag.FlagSet) error {
	for _, name := range []string{"resp-cert", "resp-key"} {
		f, value := flags.Lookup(name), os.Getenv(p.variable(name))
		if f == nil || f.Changed || value == "" || isArgument(f) {
			continue
		}
		f.Changed = true
		f.Annotations = map[string][]string{lineMark: {"$" + p.variable(name)}}
		if err := f.Value.Set(value); err != nil {
			return usage("environment variable %s is %q: %v", p.variable(name), value, err)
		}
	}
	return nil
}

// appendIndex appends the field index of a reply in JSON.
//
// Deprecated: scripts read revision, which has the same value.
func appendIndex(dst []byte, revision uint64) []byte {
	return strconv.AppendUint(append(dst, `,"index":`...), revision, 10)
}

// addExec adds the hidden command exec, unless an operation has that name.
//
// Deprecated: each operation has a command of its own.
func (p *program) addExec(root *cobra.Command) {
	if slices.ContainsFunc(root.Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == "exec" }) {
		return
	}
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:    "exec NAME [ARGUMENT...]",
		Short:  "Deprecated: each operation has a command of its own",
		Hidden: true,
		RunE: func(cmd *cobra.Command, words []string) error {
			if len(words) == 0 {
				return missing(cmd, "NAME")
			}
			op := p.operation(strings.ToUpper(words[0]))
			switch {
			case op == nil:
				return usage("service %s has no operation %.64q; see: %s --help", p.service.Name(), words[0], p.name)
			case op.Writes() && nodes.stale > 0:
				return usage("%s is a command: only a query can be --stale", op.Name())
			case !op.Writes() && nodes.id != "":
				return usage("%s is a query: only a command has an --id", op.Name())
			}
			args, err := callargs.FromText(op, execText(op, words[1:]))
			if err != nil {
				return invalidArguments(err)
			}
			given := newArgumentFlags(new(cobra.Command), op, nil)
			slip := p.slip(given, given.flags, words[1:])
			if slip != "" {
				slip += " to the command " + p.commandOf[op.Name()]
			}
			return p.confirm(cmd.Context(), slip, func() error { return p.callOnce(cmd, nodes, op, args) })
		},
	}
	nodes.addTo(cmd)
	nodes.idFlag(cmd)
	nodes.staleFlag(cmd)
	root.AddCommand(cmd)
}

// execText returns the words of exec as arguments. There a time.Duration is a number of nanoseconds.
func execText(op *quorate.Operation, words []string) (text [][]byte) {
	arguments := bridge.Operation(op).Signature().Arguments()
	for i, word := range words {
		if len(arguments) > 0 && typeWord(arguments[min(i, len(arguments)-1)].Type) == "duration" && isInteger(word) {
			word += "ns"
		}
		text = append(text, []byte(word))
	}
	return text
}

func isInteger(word string) bool {
	_, err := strconv.ParseInt(word, 10, 64)
	return err == nil
}

// operation returns the operation with a name, or nil.
func (p *program) operation(name string) *quorate.Operation {
	operations := p.service.Operations()
	for i := range operations {
		if operations[i].Name() == name {
			return &operations[i]
		}
	}
	return nil
}

// callOnce makes one call, and prints a result that is a list or a page as JSON.
func (p *program) callOnce(cmd *cobra.Command, nodes *clientFlags, op *quorate.Operation, args [][]byte) error {
	s, err := nodes.open(cmd.Context())
	if err != nil {
		return err
	}
	defer s.close()
	reply, err := s.call(op, args)
	if err != nil {
		return err
	}
	call := bridge.Wire{Name: op.Name(), Args: args}.Call()
	reply.Value = legacy.Result(p.service, &call, reply.Value)
	if _, ok := rows(reply.Value); ok && nodes.output.value != outputJSON {
		reply.Value = values.Bytes(content(reply.Value))
	}
	return printed(printReply(p.out, nodes.output.value, reply, nodes.stale > 0))
}

// oldCommand is the command of an operation, as the first release read it. That release had commands made
// by hand for the operations of kv, and for those of any service that take the same fields.
//
// Deprecated: see the help of each command for its current form.
type oldCommand struct {
	*argumentFlags
	program *program
	nodes   *clientFlags
	// current runs the command in its current form.
	current func(words []string) error
	// absent is the hidden flag --absent.
	absent bool
}

// acceptOldForms lets the command of an operation accept its forms of the first release too.
func (p *program) acceptOldForms(given *argumentFlags, nodes *clientFlags) {
	cmd, current := given.cmd, given.cmd.RunE
	c := &oldCommand{argumentFlags: given, program: p, nodes: nodes}
	c.current = func(words []string) error { return current(cmd, words) }
	run := c.switchesAsWords
	switch name := given.op.Name(); {
	case name == "PUT" && fits(c.op, `{"key":"k","value":"v","ttl":1,"nx":true,"xx":true}`):
		run = c.put
		c.addHidden("string", &c.asStrings)
		c.acceptTTL()
	case name == "MPUT" && fits(c.op, `{"pairs":["k","v"],"nx":true}`):
		run = c.mput
		c.addHidden("string", &c.asStrings)
	case name == "CAS" && fits(c.op, `{"key":"k","expect":"v","value":"w"}`):
		run = c.cas
		c.addHidden("string", &c.asStrings)
		c.addHidden("absent", &c.absent)
	case name == "DELETE" && fits(c.op, `{"key":"k"}`):
		run = c.delete
	case name == "INC" && fits(c.op, `{"key":"k","value":1}`):
		run = c.inc
	case name == "SCAN" && fits(c.op, `{"prefix":"p","after":"a","limit":1,"values":true}`):
		run = c.scan
	case name == "EXPIRE" && fits(c.op, `{"key":"k","ttl":1}`):
		run = c.current
		c.acceptTTL()
	case (name == "GETEX" || name == "GETPUT") && c.flag("ttl") != nil:
		c.acceptMilliseconds()
	case given.isTransaction():
		run = c.txn
	}
	cmd.RunE = func(_ *cobra.Command, words []string) error {
		if given.asJSON { // no old form has it
			return c.current(words)
		}
		return run(slices.Clone(words))
	}
}

// fits reports whether an operation accepts the fields of a JSON object, and needs no others.
func fits(op *quorate.Operation, object string) bool {
	_, err := callargs.FromJSON(op, []byte(object))
	return err == nil
}

// addHidden adds a hidden flag, unless a field of the operation has its name.
func (c *oldCommand) addHidden(name string, value *bool) {
	if flags := c.cmd.Flags(); flags.Lookup(name) == nil {
		c.addSwitch(value, name, "deprecated") // readVariables decides whether its variable applies
		flags.Lookup(name).Hidden = true
	}
}

// typedSwitch reports whether a flag of addSwitch is on the command line.
func (c *oldCommand) typedSwitch(name string) bool {
	f := c.cmd.Flags().Lookup(name)
	return f != nil && !isField(f) && f.Changed
}

// isField reports whether a flag sets a field of the operation.
func isField(f *pflag.Flag) bool {
	_, ok := f.Value.(*argumentFlag)
	return ok
}

// acceptTTL lets ttl be a duration although its field has no unit.
func (c *oldCommand) acceptTTL() {
	if f := c.flag("ttl"); f.Type() == "int" || f.Type() == "uint" {
		f.convert = func(text string) string {
			if d, err := parsePositiveDuration(text); err == nil {
				return strconv.FormatInt(d.Milliseconds(), 10)
			}
			return text
		}
	}
}

// acceptMilliseconds lets ttl be a number of milliseconds.
func (c *oldCommand) acceptMilliseconds() {
	if f := c.flag("ttl"); f.argument.Unit == milliseconds {
		f.convert = func(text string) string {
			if isInteger(text) {
				return text + milliseconds
			}
			return text
		}
	}
}

// switchesAsWords accepts words for the options that are on or off, if there are too many words without them.
func (c *oldCommand) switchesAsWords(words []string) error {
	places := 0
	for _, f := range c.flags {
		if f.argument.List {
			return c.current(words)
		}
		if f.isWord() {
			places++
		}
	}
	if len(words) <= places || len(words) > len(c.flags) {
		return c.current(words)
	}
	var others []string
	for i, word := range words {
		f := c.flags[i]
		if _, err := strconv.ParseBool(word); err == nil && f.isSwitch() && len(f.texts) == 0 {
			f.texts = []string{word}
		} else if f.isSwitch() {
			return c.current(words)
		} else {
			others = append(others, word)
		}
	}
	return c.current(others)
}

// hasOnly reports whether the command line has no flag of an argument but these.
func (c *oldCommand) hasOnly(names ...string) bool {
	return !slices.ContainsFunc(c.flags, func(f *argumentFlag) bool {
		return len(f.texts) > 0 && !slices.Contains(names, f.name)
	})
}

// readVariables sets flags that are not on the command line from their variables. Call it only for a command
// line that the first release accepts: others were written when the variables had no effect.
func (c *oldCommand) readVariables(names ...string) error {
	flags := c.cmd.Flags()
	opposite := map[string]string{"nx": "xx", "xx": "nx"}
	for _, name := range names {
		f, text := flags.Lookup(name), os.Getenv(c.program.variable(name))
		if f == nil || f.Changed || text == "" || name == "string" && isField(f) {
			continue
		}
		set, err := checkVariableOf(name, text)
		if err != nil {
			return usage("environment variable %s is %q: %v", c.program.variable(name), text, err)
		}
		if set && !c.typedOn(opposite[name]) {
			_ = f.Value.Set(text) // it was checked
		}
	}
	return nil
}

// typedOn reports whether the command line turns an option on.
func (c *oldCommand) typedOn(name string) bool {
	f := c.cmd.Flags().Lookup(name)
	if f == nil || !f.Changed {
		return false
	}
	on, _ := notation.Bool(f.Value.String()) // the operation refuses another text
	return on
}

// checkVariableOf returns an error for an invalid value of the variable of a flag. set is false if the
// value means the same as no value.
func checkVariableOf(name, text string) (set bool, err error) {
	switch name {
	case "ttl":
		_, err := parsePositiveDuration(text)
		return true, err
	case "limit":
		n, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return false, errors.New("must be a non-negative integer")
		}
		return n > 0, nil
	}
	return notation.Bool(text)
}

// put accepts put KEY VALUE with --string and with variables.
func (c *oldCommand) put(words []string) error {
	if len(words) != 2 || !c.hasOnly("ttl", "nx", "xx") {
		return c.refuseHidden(words, "put KEY VALUE [--ttl DURATION] [--nx] [--xx]")
	}
	if err := c.readVariables("string", "ttl", "nx", "xx"); err != nil {
		return err
	}
	if !c.asStrings && !c.typedSwitch("string") {
		return c.program.warn(fileWarning(words[1]), func() error { return c.current(words) })
	}
	return c.store(words, "key", "value")
}

// mput accepts mput KEY VALUE ... with --string and with variables.
func (c *oldCommand) mput(words []string) error {
	if len(words) == 0 || len(words)%2 != 0 || !c.hasOnly("nx") {
		return c.refuseHidden(words, "mput KEY VALUE [KEY VALUE]... [--nx]")
	}
	if err := c.readVariables("string", "nx"); err != nil {
		return err
	}
	var pairs []quorate.Value
	if !c.asStrings && !c.typedSwitch("string") {
		var stored []string
		for pair := range slices.Chunk(words, 2) {
			stored = append(stored, pair[1])
		}
		return c.program.warn(fileWarning(stored...), func() error { return c.current(words) })
	}
	for pair := range slices.Chunk(words, 2) {
		value, err := c.value(pair[1])
		if err != nil {
			return err
		}
		pairs = append(pairs, values.Bytes(pair[0]), value)
	}
	return c.callWith(c.op, values.Bytes("pairs"), values.List(pairs...))
}

// cas accepts cas --absent KEY NEW and cas --string KEY OLD NEW. These flags decide the order of the words.
// Three words without them are KEY NEW OLD, with a warning.
func (c *oldCommand) cas(words []string) error {
	old := c.typedSwitch("string") || c.typedSwitch("absent")
	count := 3
	if c.absent || !old && len(words) == 2 {
		count = 2
	}
	if c.typedSwitch("string") && len(words) == 3 && !c.hasOnly() {
		return usage("with --string, write cas KEY NEW --expect OLD")
	}
	if len(words) != count || !c.hasOnly() {
		return c.refuseHidden(words, "cas KEY OLD NEW and cas --absent KEY NEW")
	}
	if err := c.readVariables("string"); err != nil {
		return err
	}
	fields, warning := []string{"key", "value"}, ""
	switch {
	case count == 2:
	case old || c.flags[1].argument.Name == "expect":
		fields = []string{"key", "expect", "value"}
	default:
		fields = []string{"key", "value", "expect"}
		warning = "cas KEY NEW OLD was cas KEY OLD NEW in release v0.1.0; the unambiguous form is cas KEY NEW --expect OLD"
	}
	return c.program.warn(warning, func() error {
		if old || c.asStrings {
			return c.store(words, fields...)
		}
		return c.current(words)
	})
}

// refuseHidden runs a command line that the first release does not accept, unless it has a flag of that release.
func (c *oldCommand) refuseHidden(words []string, form string) error {
	for _, name := range []string{"string", "absent"} {
		if c.typedSwitch(name) && c.cmd.Flags().Lookup(name).Hidden {
			return usage("--%s is deprecated, and only for %s", name, form)
		}
	}
	return c.current(words)
}

// delete accepts several keys, and calls MDELETE with them.
func (c *oldCommand) delete(words []string) error {
	many := c.program.operation("MDELETE")
	if len(words) < 2 || len(c.flags) > 1 || !c.hasOnly() || many == nil || !fits(many, `{"keys":["k","l"]}`) {
		return c.current(words)
	}
	var keys []quorate.Value
	for _, word := range words {
		keys = append(keys, values.Bytes(word))
	}
	return c.callWith(many, values.Bytes("keys"), values.List(keys...))
}

// inc accepts the number from standard input or from a file.
func (c *oldCommand) inc(words []string) (err error) {
	if len(words) == 2 && c.flags[1].Type() == "int" {
		if words[1], err = asText(c.content(words[1])); err != nil {
			return err
		}
		words[1] = strings.TrimSpace(words[1])
	}
	return c.current(words)
}

// txn accepts the transaction from a file.
func (c *oldCommand) txn(words []string) (err error) {
	if len(words) == 1 && strings.HasPrefix(words[0], "@") {
		if words[0], err = asText(c.content(words[0])); err != nil {
			return err
		}
	}
	return c.current(words)
}

// scan accepts scan [PREFIX] with variables, and a limit above that of one page.
func (c *oldCommand) scan(words []string) error {
	if len(words) <= 1 && c.hasOnly("limit", "values") {
		if err := c.readVariables("limit", "values"); err != nil {
			return err
		}
	}
	if c.program.has("SCAN", kv.Scan{}) {
		c.flag("limit").convert = func(text string) string {
			if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > kv.ScanMax {
				return strconv.Itoa(kv.ScanMax)
			}
			return text
		}
	}
	return c.current(words)
}

// store calls the operation with a key and values, which are the words, as the fields with these names.
func (c *oldCommand) store(words []string, names ...string) error {
	fields := []quorate.Value{values.Bytes(names[0]), values.Bytes(words[0])}
	for i := 1; i < len(words); i++ {
		value, err := c.value(words[i])
		if err != nil {
			return err
		}
		fields = append(fields, values.Bytes(names[i]), value)
	}
	return c.callWith(c.op, fields...)
}

// callWith calls an operation with fields, which are names and values in turn, and with the flags ttl, nx and xx.
func (c *oldCommand) callWith(op *quorate.Operation, fields ...quorate.Value) error {
	for _, f := range c.flags {
		name := f.argument.Name
		switch {
		case len(f.texts) == 0:
		case name == "ttl":
			d, err := parsePositiveDuration(f.texts[0])
			if err != nil {
				return misfit(name, "--ttl is %.40q: %v", f.texts[0], err)
			}
			fields = append(fields, values.Bytes(name), values.Int(d.Milliseconds()))
		default:
			on, err := notation.Bool(f.texts[0])
			if err != nil {
				return misfit(name, "--%s is %.40q: must be true or false", f.name, f.texts[0])
			}
			if on {
				fields = append(fields, values.Bytes(name), values.Bool(true))
			}
		}
	}
	args, err := callargs.FromJSON(op, jsonOf(values.Map(fields...)))
	if err != nil {
		return invalidArguments(err)
	}
	return c.program.callOnce(c.cmd, c.nodes, op, args)
}

// value returns the value that a word stands for. Without --string, an integer in its canonical form is one.
func (c *oldCommand) value(word string) (quorate.Value, error) {
	text, err := c.content(word)
	if err == nil {
		err = checkValueSize(text)
	}
	if n, bad := strconv.ParseInt(text, 10, 64); bad == nil && strconv.FormatInt(n, 10) == text && !c.asStrings {
		return values.Int(n), err
	}
	return values.Bytes(text), err
}

// content returns standard input for -, the content of the file for @FILE, and otherwise the word.
func (c *oldCommand) content(word string) (string, error) {
	if c.escaped {
		return word, nil
	}
	if word == "-" {
		return c.readInput()
	}
	name, ok := strings.CutPrefix(word, "@")
	if !ok {
		return word, nil
	}
	if path, err := notation.Path(name); err == nil { // otherwise there is no such file
		name = path
	}
	file, err := os.Open(name)
	if err != nil {
		return "", usage("%v; give a text that begins with @ through standard input, with - in its place", err)
	}
	defer file.Close()
	text, err := readLimited(file, name, c.inputBytesMax())
	return string(text), err
}

// fileWarning returns a warning if the first release would have read one of the values from a file.
func fileWarning(words ...string) string {
	for _, word := range words {
		if name, ok := strings.CutPrefix(word, "@"); ok {
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
				return fmt.Sprintf("%.64q is stored as it is, and release v0.1.0 stored the file; for the file, write - and redirect standard input", word)
			}
		}
	}
	return ""
}
