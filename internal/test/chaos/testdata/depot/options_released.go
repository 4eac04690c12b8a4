//go:build ignore

package main

import "github.com/quorate/quorate/cli"

// options replaces the variable in options.go for the releases that lack package kvcli.
var options []cli.Option
