// Package world is one simulated cluster: its machines, processes, network, clocks, client programs and backup store.
// It offers the means to break them, and records what the nodes have stored and reported.
//
// The world fails a run when that record contradicts itself, such as by two entries at one position, two votes in one
// term, or a synced entry that is missing after a crash. It also fails a run when a node stops without a reason, or a
// step without faults does not succeed. It leaves calls to package workload, the choice of what breaks to package
// fault, and all other rules to package checker. Those packages keep their own state with [StateOf], and add no field
// to [World].
//
// Goroutines cannot be killed, so a node that loses its power is fenced instead: its network is dead, its replies are
// dropped, and the next node starts from an image of the disk that was taken at that moment, without some of the
// unsynced data. The old node is closed in the background, on a disk that is no longer used.
package world
