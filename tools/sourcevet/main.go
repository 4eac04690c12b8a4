// Sourcevet runs the analyzers of go vet on packages and their tests, and reports type errors.
//
// It reads every dependency as source, whereas go vet compiles them first. That is several times cheaper for another
// operating system, whose compiled packages nothing else would use.
//
//	GOOS=windows GOFLAGS=-tags=long sourcevet ./...
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
