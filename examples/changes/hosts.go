// Package changes has the recipes of docs/build/steps.md. Except for split_field.go, each other file is release 2 of one change to the table in this file.
// The tests add the later releases, and roll them all out and back.
package changes

import "github.com/quorate/quorate"

// Host is a row of release 1. Its key is its address, as netip.Addr prints it. A row may expire.
type Host struct {
	Name   string
	Labels []string
	Notes  string
}

var hosts = quorate.NewTable[string, Host]("hosts")
