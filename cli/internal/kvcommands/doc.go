// Package kvcommands has the commands export, import and demo, which need the key-value service.
//
// Only a program with the option of package kvcli links them. Packages dump and demo do the work.
package kvcommands
