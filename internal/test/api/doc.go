// Package api tests package quorate through its public names. The examples of that package are beside its source.
package api
