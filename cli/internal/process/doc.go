// Package process is one run of a program: its service, its streams, its signals, and the files and stores that its commands can open.
//
// It is all that a command outside package cli needs. It links no code for S3, which an option supplies.
package process
