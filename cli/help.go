package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/internal/bridge"
)

// helpColumns is the width of a list of names in the help.
const helpColumns = 80

// mainKVOperations get a line each in the help of a service that has no operations of its own.
var mainKVOperations = []string{"GET", "PUT", "DELETE", "INC", "CAS", "EXPIRE", "SCAN"}

// useOverview replaces cobra's list of all commands, which has a line for each, with the overview.
func (p *program) useOverview(root *cobra.Command) {
	standard := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd != root {
			return standard(cmd)
		}
		_, err := io.WriteString(cmd.OutOrStderr(), p.overview(root))
		return err
	})
}

// overview lists all commands, beginning with the service's own operations. It gives only the names of the
// operations of packages kv and lease, and of the commands without a group.
func (p *program) overview(root *cobra.Command) string {
	own, ofKV, ofLease := p.operationsByOrigin()
	kvTitle := "Keys and values:"
	if slices.Equal(own, []string{p.commandOf["TXN"]}) { // every service has it
		kvTitle = "More operations on keys and values:"
		for _, name := range mainKVOperations {
			own = append(own, p.commandOf[name])
		}
		ofKV = slices.DeleteFunc(ofKV, func(name string) bool { return slices.Contains(own, name) })
	}
	groups := make(map[string][]*cobra.Command)
	var others []string
	for _, cmd := range root.Commands() {
		switch {
		case cmd.Hidden:
		case cmd.GroupID == "":
			others = append(others, cmd.Name())
		case cmd.GroupID != process.GroupOperations || slices.Contains(own, cmd.Name()):
			groups[cmd.GroupID] = append(groups[cmd.GroupID], cmd)
		}
	}
	described := func(id string) string {
		i := slices.IndexFunc(root.Groups(), func(g *cobra.Group) bool { return g.ID == id })
		return describeCommands(root.Groups()[i].Title, groups[id])
	}
	return "Usage: " + root.Use + " COMMAND [flags] | --version\n\n" +
		described(process.GroupOperations) + described(process.GroupOwn) + nameCommands(kvTitle, ofKV) + nameCommands("Sessions and locks:", ofLease) +
		described(process.GroupServer) + described(process.GroupClient) + nameCommands("Other commands:", others) +
		fmt.Sprintf("\"%s COMMAND --help\" describes a command, and \"%[1]s man\" describes all.\n", root.Use)
}

// operationsByOrigin returns the names of the commands of all operations.
func (p *program) operationsByOrigin() (own, ofKV, ofLease []string) {
	for _, op := range p.Service.Operations() {
		name := p.commandOf[op.Name()]
		same := func(other quorate.Operation) bool { return other.Name() == op.Name() && other.Doc() == op.Doc() }
		switch {
		case op.Name() == "TXN":
			own = append(own, name)
		case p.locks != nil && slices.ContainsFunc(p.locks.Parts.Operations(), same):
			ofLease = append(ofLease, name)
		case p.hasKV && bridge.Operation(&op).BuiltIn(): // also those of kv/redis, which this package must not import
			ofKV = append(ofKV, name)
		default:
			own = append(own, name)
		}
	}
	return own, ofKV, ofLease
}

// describeCommands returns a section of the help with a line for each command, or "" if there are none.
func describeCommands(title string, commands []*cobra.Command) string {
	if len(commands) == 0 {
		return ""
	}
	width := 10 // of most names, so that the sections line up
	for _, cmd := range commands {
		width = max(width, len(cmd.Name()))
	}
	text := title + "\n"
	for _, cmd := range commands {
		text += fmt.Sprintf("  %-*s  %s\n", width, cmd.Name(), cmd.Short)
	}
	return text + "\n"
}

// nameCommands returns a section of the help with only the names of commands, or "" if there are none.
func nameCommands(title string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	text, line := title+"\n", " "
	for word := range strings.FieldsSeq(strings.Join(slices.Sorted(slices.Values(names)), ", ")) {
		if len(line)+1+len(word) > helpColumns {
			text, line = text+line+"\n", " "
		}
		line += " " + word
	}
	return text + line + "\n\n"
}
