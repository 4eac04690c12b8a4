package peers

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// The nodes that their own Config.Join lists get the votes, in the order of that list (package membership). So each node
// announces its position in its profile. The list may have another address of the node than the advertised one, such as its IP
// address. The node then finds its position as init does: it asks at that address, and gets its own answer.

// position returns Profile.JoinPosition for this node.
func (r *Roster) position() int {
	return cmp.Or(r.settings.Position, int(r.aliasPosition.Load()), peerinfo.Unlisted)
}

// noteAlias looks for this node among some answers.
func (r *Roster) noteAlias(answers []peerinfo.Answer) {
	// A single address may belong to a load balancer, which leads to any node. Init does not accept it either.
	if r.settings.Position > 0 || len(r.settings.Others) < 2 {
		return
	}
	own := r.dir.Identity()
	for _, a := range answers {
		position := int32(slices.Index(r.settings.Others, a.Addr) + 1)
		switch {
		case position == 0, a.Err != nil: // a name that fails to resolve does not cost this node its vote
		case a.Node == own.Node && a.Peer == own.Peer:
			r.aliasPosition.CompareAndSwap(0, position)
		default:
			r.aliasPosition.CompareAndSwap(position, 0) // the name has been corrected
		}
	}
}
