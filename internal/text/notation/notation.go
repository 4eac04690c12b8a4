// Package notation parses what people type: durations, sizes, numbers, switches, times, lists and paths.
//
// Each kind has one parser, so a text means the same in a flag, a variable, the configuration file and an
// argument. A text with two possible meanings is refused. An error says what to write instead, and does not
// repeat the text: the caller knows its name, and whether it is secret. Formats that programs write for each
// other have strict parsers of their own.
package notation
