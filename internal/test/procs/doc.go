// Package procs builds programs and runs them as real processes, for tests and benchmarks.
//
// A Process can be started, signaled, paused, killed and restarted, and its output is appended to a file. Its methods
// return errors, so it works without a test. A Child is a Process that belongs to a test: it is killed when the test
// ends, and its output is logged if the test fails. On Linux, no process outlives the program that started it.
//
// The package knows a Quorate node only by its command line and HTTP API, so it also runs earlier releases. The shape
// of a cluster and the order of its faults are left to the caller.
package procs
