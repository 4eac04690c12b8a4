// Package counter is the same small service on four systems. It adds to a named counter, over HTTP,
// on three nodes, exactly and durably. Each program is as short as its system allows:
//
//	etcd        an embedded etcd, with a compare-and-swap loop
//	dragonboat  a state machine on dragonboat
//	hashicorp   a state machine on hashicorp/raft, with raft-boltdb for the log
//	quorate     Quorate
//
// Every node answers POST /add {"name":"hits","n":5} with {"value":12}. The table in docs/when.md
// compares the programs and counts their lines.
//
// The last two are separate modules, so that each has only its own dependencies.
package counter
