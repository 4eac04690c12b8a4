package main

import (
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/kvcli"
)

var options = []cli.Option{kvcli.Option()}
