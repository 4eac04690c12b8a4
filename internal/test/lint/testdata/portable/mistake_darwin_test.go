// Package portable has a type error that only a check of the tests for macOS finds. The step portable must report it.
package portable

var mistake int = "text"
