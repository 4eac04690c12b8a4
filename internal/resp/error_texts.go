package resp

// The command line recognizes some error replies of a node by their text. Nodes and programs of v0.6.0 send and match the
// same texts, so they never change.
const (
	// NotJoinedText ends the reply to QUORATE CLUSTER of a node that has no cluster.
	NotJoinedText = "has not joined a cluster yet"
	// RequiresTLSText ends the reply to a client that connects without the TLS that the port requires.
	RequiresTLSText = "requires TLS"
)
