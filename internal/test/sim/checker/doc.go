// Package checker has the rules that must hold in every run: for the samples of the nodes, for the recovery after the
// last fault, and for the log and the history afterwards.
//
// A checker takes its evidence from outside the nodes, and learns of faults from the simulator, never from a node. It
// leaves the replies of one workload to that workload, and contradictions between disks to package world.
//
// To add a checker to product plans, register a feature of feature.ClassChecker; see replication.go. A check for core
// plans is called from [SampleNodes], [CheckRecovery] or [CheckRecord].
package checker
