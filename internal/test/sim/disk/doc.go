// Package disk is the disk of a simulated node: a file system in memory that can be slow, hang, fail or be damaged, and
// that reports each log record and vote when it becomes durable.
//
// It decodes these writes with its own code, so a [Journal] does not depend on what the node believes. It knows one
// disk only. Package world compares the disks, and package fault decides when they break.
package disk
