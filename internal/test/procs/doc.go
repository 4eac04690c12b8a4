// Package procs runs real processes for tests.
package procs
