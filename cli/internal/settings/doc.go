// Package settings gives flags their values: from the command line, from environment variables and from the configuration file.
//
// The same text means the same in all three, and they take precedence in that order. The package also reads the passwords and opens
// the log that settings name. The commands declare their flags.
package settings
