// Package remote reaches the nodes of a cluster for a command: by the Go client, by single commands of the Redis protocol,
// over HTTP, and for init by the peer port.
//
// A command stays with the cluster that answers first, and a failure says which address is wrong and why. The commands choose the
// requests, and print the answers.
package remote
