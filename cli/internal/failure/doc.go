// Package failure is the error of a command, with its exit code and its form in JSON.
//
// Each exit code has one meaning, and a failure has an outcome only if it is certain or known to be unknown. The commands choose
// the words.
package failure
