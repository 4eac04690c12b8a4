package procs

import "strings"

// Serve holds the flags of the command serve that place a node in a cluster.
type Serve struct {
	// Dir is the data directory.
	Dir string
	// HTTP, RESP and Peer are the addresses at which the node listens. An empty RESP disables the Redis port.
	HTTP, RESP, Peer string
	// Advertise is the address at which other nodes reach Peer, or empty for the default.
	Advertise string
	// Join holds the advertised addresses of all nodes.
	Join []string
}

// Args returns the command line of the node, followed by additional flags.
func (s Serve) Args(flags ...string) []string {
	args := []string{
		"serve", "--data-dir", s.Dir, "--log-format", "text",
		"--http", s.HTTP, "--resp", s.RESP, "--peer", s.Peer, "--join", strings.Join(s.Join, ","),
	}
	if s.Advertise != "" {
		args = append(args, "--advertise", s.Advertise)
	}
	return append(args, flags...)
}
