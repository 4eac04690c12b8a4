// Package bridge is package core for the packages that run services and hold the types of package quorate. It has what
// needs a quorate.Call or a quorate.Tx, which core cannot name, and shorthands for frequent conversions. For anything else,
// convert and call core:
//
//	core.ExportRows((*core.Handle)(view), write)
package bridge
