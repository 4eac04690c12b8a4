package nodeinfo

import (
	"slices"
	"strconv"
	"strings"
)

// Descent is what a node of a restored or recovered cluster tells clients, so that they can follow it. Its fields
// end the answer to QUORATE CLUSTER:
//
//	:ancestor=ID   once for each ancestor, the parent last
//	:revision=N
//	:rows=ID       once for each of Rows
//
// Each begins with a colon, so that a client can tell them from addresses, and ignore those that it does not know.
type Descent struct {
	Ancestors []string
	// Revision is one that the cluster has reached. It is below all revisions of a history that began later.
	Revision uint64
	// Rows is the ancestors whose child was restored from rows, which lose the answers to calls.
	Rows []string
}

// DescentFunc returns the descent of a node. The node embeds it, so that FindMember finds it and the node has no
// public method for it.
type DescentFunc func() Descent

func (f DescentFunc) descent() Descent { return f() }

// LostAnswersOf reports whether the cluster may have the effect of a call in an ancestor, and not its answer.
func (d *Descent) LostAnswersOf(ancestor string) bool {
	at := slices.Index(d.Ancestors, ancestor)
	return at >= 0 && slices.ContainsFunc(d.Ancestors[at:], func(id string) bool { return slices.Contains(d.Rows, id) })
}

const ancestorField, revisionField, rowsField = ":ancestor=", ":revision=", ":rows="

// Fields returns the fields of the descent; none for a cluster without ancestors.
func (d *Descent) Fields() (fields []string) {
	if len(d.Ancestors) == 0 {
		return nil
	}
	for _, id := range d.Ancestors {
		fields = append(fields, ancestorField+id)
	}
	fields = append(fields, revisionField+strconv.FormatUint(d.Revision, 10))
	for _, id := range d.Rows {
		fields = append(fields, rowsField+id)
	}
	return fields
}

// ReadField adds a field to the descent. It ignores one that it does not know.
func (d *Descent) ReadField(field string) {
	if id, ok := strings.CutPrefix(field, ancestorField); ok {
		d.Ancestors = append(d.Ancestors, id)
	} else if number, ok := strings.CutPrefix(field, revisionField); ok {
		d.Revision, _ = strconv.ParseUint(number, 10, 64) // 0 is a valid lower bound
	} else if id, ok := strings.CutPrefix(field, rowsField); ok {
		d.Rows = append(d.Rows, id)
	}
}
