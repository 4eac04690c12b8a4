package main

import (
	"os"
	"testing"

	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) { os.Exit(doctest.Main(m, service)) }

func TestReadme_Transcripts(t *testing.T) {
	testkit.Long(t)
	doctest.Run(t, service, "README.md")
}
