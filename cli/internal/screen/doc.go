// Package screen writes for people: results, lines that fit a terminal, and suggested commands.
//
// No text of a user or a node controls the terminal, or runs as code when a suggested command is pasted. The commands decide what
// to show.
package screen
