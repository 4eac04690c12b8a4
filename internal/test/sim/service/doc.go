// Package service is the application that the simulated nodes run: its tables, its operations and its releases.
//
// Each command that a history checks leaves a mark in its own transaction, so the final state shows what took effect.
// The package knows no node, plan or fault. An operation that only one feature calls stays in the file of that feature.
package service
