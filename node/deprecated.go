package node

import "context"

// This file has the names of release 92da7ba that later releases replaced. They stay, so that its
// programs compile.

// HandOver transfers leadership to another node if this one leads.
//
// Deprecated: Use TransferLeadership.
func (n *Node) HandOver(ctx context.Context) { n.TransferLeadership(ctx) }
