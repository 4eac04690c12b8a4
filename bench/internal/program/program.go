// Package program contains what the benchmark programs share: flags, data directory and exit.
package program

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/member"
)

// Main runs a program and returns its exit status. parse reads the command line and prints its own
// errors; run gets the result. SIGINT and SIGTERM end the context of run. If the process was
// started as a member of a cluster, Main runs that instead.
func Main[P any](name string, parse func(args []string) (P, error), run func(ctx context.Context, plan P) error) (status int) {
	if status, is := member.Main(); is {
		return status
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	plan, err := parse(os.Args[1:])
	if err != nil {
		return 2
	}
	if err := run(ctx, plan); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		return 1
	}
	return 0
}

// Options are the flags that all programs have.
type Options struct {
	// Quick shortens the measurement.
	Quick bool
	// Only selects the parts to run by name. It is never nil.
	Only *regexp.Regexp
	// Out is the directory of the report, and Dir the parent of the data directories.
	Out, Dir string
	// Command is the command line that repeats the measurement.
	Command string
}

// Folder creates a directory for the data and checks that it is on a disk. The caller removes it.
func (o Options) Folder() (string, error) {
	dir, err := os.MkdirTemp(o.Dir, "bench-")
	if err != nil {
		return "", fmt.Errorf("make a directory for the clusters: %w", err)
	}
	if host.InMemory(dir) {
		_ = os.Remove(dir) // it is empty
		return "", fmt.Errorf("%s is in memory, where a sync costs nothing: choose a directory on a disk with -dir", dir)
	}
	return dir, nil
}

// Flags are the flags of a program.
type Flags struct {
	*flag.FlagSet
	options Options
}

// NewFlags returns the common flags. parts names what -only selects, and quick describes -quick.
func NewFlags(name, parts, quick string) *Flags {
	f := &Flags{flag.NewFlagSet(name, flag.ContinueOnError), Options{Only: new(regexp.Regexp)}}
	all := regexp.MustCompile("")
	f.BoolVar(&f.options.Quick, "quick", false, quick)
	f.TextVar(f.options.Only, "only", all, "run only the "+parts+" whose names match this regular `expression`")
	f.StringVar(&f.options.Out, "out", "results", "directory of the report")
	f.StringVar(&f.options.Dir, "dir", "", "directory on the disk to measure (default: the directory for temporary files)")
	return f
}

// Parse parses a command line and prints its errors.
func (f *Flags) Parse(args []string) (Options, error) {
	if err := f.FlagSet.Parse(args); err != nil {
		return Options{}, err
	}
	if f.NArg() > 0 {
		return Options{}, f.Refuse("unexpected arguments: %q", f.Args())
	}
	f.options.Command = strings.TrimSpace("go -C bench run ./" + f.Name() + " " + strings.Join(args, " "))
	return f.options, nil
}

// Sizes parses the value of -rows: ascending multiples of step, separated by commas. It prints its error.
func (f *Flags) Sizes(list string, step int64) (sizes []int64, err error) {
	previous := int64(0)
	for text := range strings.SplitSeq(list, ",") {
		size, err := strconv.ParseInt(text, 10, 64)
		if err != nil || size <= previous || size%step != 0 {
			return nil, f.Refuse("-rows must be ascending multiples of %d", step)
		}
		sizes, previous = append(sizes, size), size
	}
	return sizes, nil
}

// Refuse prints and returns an error in the command line.
func (f *Flags) Refuse(format string, a ...any) error {
	err := fmt.Errorf(format, a...)
	fmt.Fprintln(f.Output(), err)
	return err
}
