// Package workload has the clients that call the simulated cluster, and records what they are told.
//
// A workload judges its own replies against its own model, so a rule about one workload stays in that workload's file.
// It injects no fault, and leaves the rules about the whole cluster and the whole history to package checker.
//
// To add a workload to product plans, register a feature of feature.ClassWorkload; see triggers.go. [CoreWorkloads]
// starts the workloads that core plans have too.
package workload
