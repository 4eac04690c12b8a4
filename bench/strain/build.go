package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/internal/test/procs"
)

// strainBuild builds the program as a release does, and counts its packages.
func strainBuild(ctx context.Context, l *runner) error {
	root, err := cluster.Sources(ctx)
	if err != nil {
		return err
	}
	goCommand := func(args ...string) ([]byte, error) {
		cmd := procs.Command(ctx, "go", args...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0", "GOCACHE="+filepath.Join(l.dir, "cache"), "GOTMPDIR="+l.dir)
		out, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("go %v: %w", args, err)
		}
		return out, nil
	}
	all, err := goCommand("list", "-deps", "./cmd/quorate") // it also downloads the modules
	if err != nil {
		return err
	}
	below, err := goCommand("list", "-deps", "github.com/cockroachdb/pebble/v2", "github.com/hashicorp/raft")
	if err != nil {
		return err
	}
	program, began := filepath.Join(l.dir, "quorate"), time.Now()
	if _, err := goCommand("build", "-trimpath", "-ldflags=-s -w", "-o", program, "./cmd/quorate"); err != nil {
		return err
	}
	l.out.show("build with an empty cache", "s", time.Since(began).Seconds())
	l.out.show("packages", "", float64(bytes.Count(all, []byte("\n"))))
	l.out.show("of these for Pebble and hashicorp/raft", "", float64(bytes.Count(below, []byte("\n"))))
	info, err := os.Stat(program)
	if err == nil {
		l.out.show("program", "MB", float64(info.Size())/1e6)
	}
	return err
}
