package node

import "slices"

// lineageMax bounds a lineage. Nodes that were away for more recoveries are not recognized.
const lineageMax = 16

// extend returns the lineage with one more ancestor.
func extend(lineage []Ancestor, a Ancestor) []Ancestor {
	lineage = append(slices.Clone(lineage), a)
	return lineage[max(0, len(lineage)-lineageMax):]
}

// recoveredFrom returns the ancestor with an id if its nodes have to stop, or nil.
func recoveredFrom(lineage []Ancestor, cluster string) *Ancestor {
	at := slices.IndexFunc(lineage, func(a Ancestor) bool { return a.Recovered && a.Cluster == cluster })
	if at < 0 {
		return nil
	}
	return &lineage[at]
}
