// Package bridge is the one way from the types of package quorate to their machinery in package core. Convert, and then call core:
//
//	bridge.Handle(view).CheckOperation("GET", false)
//	core.FindRow(bridge.Handle(view), at)
//
// No other package casts between those types or calls core.Hooks, which internal/test/lint checks. Beside the conversions, this
// package has only the functions that take or return a type that core cannot name, such as a quorate.Call or a quorate.Tx. It has
// no shorthand for a conversion and a call of core.
package bridge
