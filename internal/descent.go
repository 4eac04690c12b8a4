package internal

import (
	"strconv"
	"strings"
)

// Descent is what a node of a restored or recovered cluster tells clients, so that they can follow it. Its fields
// end the answer to QUORATE CLUSTER:
//
//	:ancestor=ID   once for each ancestor, the parent last
//	:revision=N
//	:rows          if Rows is true
//
// A client of release 6dd6c22 takes them for addresses without a host, and ignores them.
type Descent struct {
	Ancestors []string
	// Revision is one that the cluster has reached. It is below all revisions of a history that began later.
	Revision uint64
	// Rows is true if the cluster or an ancestor was restored from rows, which lose the answers to calls.
	Rows bool
}

const ancestorField, revisionField, rowsField = ":ancestor=", ":revision=", ":rows"

// Fields returns the fields of the descent; none for a cluster without ancestors.
func (d *Descent) Fields() (fields []string) {
	if len(d.Ancestors) == 0 {
		return nil
	}
	for _, id := range d.Ancestors {
		fields = append(fields, ancestorField+id)
	}
	fields = append(fields, revisionField+strconv.FormatUint(d.Revision, 10))
	if d.Rows {
		fields = append(fields, rowsField)
	}
	return fields
}

// ReadField adds a field to the descent. It ignores one that it does not know.
func (d *Descent) ReadField(field string) {
	if id, ok := strings.CutPrefix(field, ancestorField); ok {
		d.Ancestors = append(d.Ancestors, id)
	} else if number, ok := strings.CutPrefix(field, revisionField); ok {
		d.Revision, _ = strconv.ParseUint(number, 10, 64) // 0 is a valid lower bound
	} else if field == rowsField {
		d.Rows = true
	}
}
