package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/storage"
)

// ChooseCopy ends all differences that no majority has decided, and all suspicions, in favor of the state of a member, given
// by its name or id. The members that differ from it refill their state, and keep the old one in a folder kept-TIME. Writes
// that only they have are lost. It works on every node, needs +@admin, reads the whole state, and waits for the refills.
func (n *Node) ChooseCopy(ctx context.Context, member string) error {
	if !n.maySeeErrors(ctx) {
		return quorate.Errorf(quorate.CodeForbidden, "choosing a copy needs +@admin")
	}
	named := slices.DeleteFunc(n.Members(), func(m Member) bool { return m.Name != member && m.ID != member })
	if len(named) == 0 {
		return n.withStopCause(quorate.Errorf(quorate.CodeNotFound, "there is no member with the name or id %q", member))
	}
	if len(named) > 1 {
		return quorate.Errorf(quorate.CodeInvalid, "%q matches several members: use a member id", member)
	}
	err := n.replica.Integrity().Choose(ctx, transport.NodeID(named[0].ID))
	if _, coded := errors.AsType[*quorate.Error](err); err != nil && !coded {
		err = &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the choice has not ended: " + err.Error()}
	}
	return n.withStopCause(err)
}

// RowCopy is what one member has stored for a row.
type RowCopy struct {
	// Table and Key are as in a Difference, and Member is a name.
	Table  string `json:"table"`
	Key    string `json:"key"`
	Member string `json:"member"`
	// Line is the row as a line of ExportRows, without its expiry. It is empty if the member has no such row, or if the line is
	// over 256 KiB.
	Line string `json:"line,omitempty"`
	// Excerpt is the part of the line where the copies begin to differ, or the beginning of the only copy. It is empty if the member
	// has no such row.
	Excerpt string `json:"excerpt,omitempty"`
}

const (
	copiedRowsMax = 8
	lineBytesMax  = 256 << 10
	// excerptBytes is how much an excerpt has on each side of the first difference.
	excerptBytes = 40
	// shownKeyBytesMax keeps the status of a member within one message.
	shownKeyBytesMax = 128
)

// copiesOf asks the members for the rows of some disputes.
func (n *Node) copiesOf(ctx context.Context, disputes []integrity.Difference) (all []RowCopy) {
	rows := 0
	for _, d := range disputes {
		for _, key := range d.Keys {
			shown := n.showKeys(d.Table, [][]byte{key})
			if len(shown) == 0 || len(key) == integrity.KeyBytesMax || rows == copiedRowsMax {
				continue
			}
			rows++
			stored, _ := n.replica.Integrity().Copies(ctx, key[1:]) // none if the node closes
			var copies []RowCopy
			for id, value := range stored {
				c := RowCopy{Table: d.Table, Key: shown[0], Member: n.peers.Profile(id).Title()}
				if value != nil {
					c.Line = rowtool.ShowStored(bridge.Service(n.Service()), d.Table, key[1:], value)
				}
				copies = append(copies, c)
			}
			sorting.Stable(copies, func(a, b RowCopy) int { return strings.Compare(a.Member, b.Member) })
			all = append(all, withExcerpts(copies)...)
		}
	}
	return all
}

// withExcerpts sets the excerpts of the copies of one row, and omits long lines.
func withExcerpts(copies []RowCopy) []RowCopy {
	present := slices.DeleteFunc(slices.Clone(copies), func(c RowCopy) bool { return c.Line == "" })
	at := 0
	for len(present) > 0 && !slices.ContainsFunc(present, func(c RowCopy) bool { return at == len(c.Line) || c.Line[at] != present[0].Line[at] }) {
		at++
	}
	if len(present) == 1 {
		at = excerptBytes
	}
	for i := range copies {
		c := &copies[i]
		if c.Line != "" {
			c.Excerpt = excerpt(c.Line, at-excerptBytes, at+excerptBytes)
		}
		if len(c.Line) > lineBytesMax {
			c.Line = ""
		}
	}
	return copies
}

// excerpt returns a part of a text, with "…" for what it omits.
func excerpt(text string, from, to int) string {
	part := strings.ToValidUTF8(text[max(from, 0):min(to, len(text))], "")
	if from > 0 {
		part = "…" + part
	}
	if to < len(text) {
		part += "…"
	}
	return part
}

// showKeys returns Difference.Keys for those among some keys, with their space, that belong to a table of the service.
func (n *Node) showKeys(table string, keys [][]byte) (shown []string) {
	for _, key := range keys {
		if len(key) == 0 || strings.HasPrefix(table, "(") || storage.TableName(key) != table {
			continue
		}
		shown = append(shown, excerpt(rowtool.ShowKey(bridge.Service(n.Service()), table, key[1:]), 0, shownKeyBytesMax))
	}
	return shown
}

// listKeys returns the end of a sentence that names some keys.
func listKeys(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf(" (keys: %s)", strings.Join(keys, ", "))
}

// withholdKeys removes the keys of rows for Status.redacted.
func (i *Integrity) withholdKeys() {
	i.SuspectKeys = nil
	if i.Comparison != nil {
		i.Comparison = new(*i.Comparison)
		i.Comparison.Differences = slices.Clone(i.Comparison.Differences)
		for d := range i.Comparison.Differences {
			i.Comparison.Differences[d].Keys = nil
		}
	}
}
