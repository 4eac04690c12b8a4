package resp

// The command line recognizes some error replies of a node by their text. An error of the Redis protocol has no field but its prefix,
// which other clients act on. So these texts are part of the protocol, and never change.
const (
	// NotJoinedText ends the reply to QUORATE CLUSTER of a node that has no cluster.
	//
	// Mixed(v0.7.0): the command line of that release recognizes the reply by this ending.
	NotJoinedText = "has not joined a cluster yet"
	// RequiresTLSText ends the reply to a client that connects without the TLS that the port requires. The command line
	// chooses its advice by this ending.
	RequiresTLSText = "requires TLS"
)
