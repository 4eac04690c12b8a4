package node

import "context"

// This file has the names of release v0.1.0 that later releases replaced. They stay, so that its
// programs compile.

// HandOver transfers leadership to another node if this one leads.
//
// Deprecated: Use TransferLeadership.
func (n *Node) HandOver(ctx context.Context) { n.TransferLeadership(ctx) }
