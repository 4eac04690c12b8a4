package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/node"
)

// printAttention prints what needs attention, after an empty line. It prints nothing if all is well.
func (p *program) printAttention(w io.Writer, s node.Status, access string) error {
	var text strings.Builder
	for _, c := range s.Attention {
		fmt.Fprintf(&text, "\n%-8s %s\n", screen.Escape(string(c.Severity)), screen.Escape(c.Cause))
		if c.Detail != "" {
			fmt.Fprintf(&text, "  error  %s\n", screen.Escape(c.Detail))
		}
		fmt.Fprintf(&text, "  next   %s\n", screen.Escape(p.withOwnCommands(c.Next, access)))
		fmt.Fprintf(&text, "  see    %s\n", screen.Escape(c.Manual))
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// withOwnCommands rewrites the commands in Concern.Next for this program. access is the result of typedAccess: without
// it, a copied command could reach another cluster.
func (p *program) withOwnCommands(next, access string) string {
	parts := strings.Split(next, "`")
	for i, part := range parts {
		if words, ok := strings.CutPrefix(part, "quorate "); ok && i%2 == 1 {
			parts[i] = p.Typed() + strings.TrimSuffix(p.withOwnNames(" "+words+" "), " ") + access
		}
	}
	return strings.Join(parts, "`")
}
