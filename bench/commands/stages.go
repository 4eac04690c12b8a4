package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// stage is work that only one goroutine at a time can do.
type stage struct {
	name string
	// roots are the outermost functions of its goroutines, each after the last slash of its package.
	roots []string
}

// stages must list every such goroutine that a command passes. The idle time of a stage is in no sample.
var stages = [...]stage{
	{"execute", []string{"statemachine.(*runner).executeAll"}},
	{"submit and reply", []string{"batch.(*Batcher).run", "batch.(*Batcher).answerFlights"}},
	{"log and merge", []string{"raft.(*Raft).run", "raft.(*Raft).runFSM"}},
}

// stageTimes is the CPU time in a profile.
type stageTimes struct {
	all    time.Duration
	stages [len(stages)]time.Duration
}

// readTraces returns the samples of a profile as text.
func readTraces(ctx context.Context, profile string) (string, error) {
	pprof := exec.CommandContext(ctx, "go", "tool", "pprof", "-traces", "-unit=ms", "-symbolize=none", profile)
	pprof.Stderr = os.Stderr
	out, err := pprof.Output()
	if err != nil {
		return "", fmt.Errorf("read the profile with go tool pprof: %w", err)
	}
	return string(out), nil
}

// traceSeparator precedes each sample, which is its labels, its time and then one function on each line, the innermost first.
const traceSeparator = "-----------+-------------------------------------------------------\n"

var labelLine = regexp.MustCompile(`(?m)^ *\S+:  .*$`)

// splitByStage adds up the result of readTraces. A sample belongs to one stage at most. A stage without samples is an
// error, because the serial time would be too low.
func splitByStage(traces string) (times stageTimes, err error) {
	for _, sample := range strings.Split(traces, traceSeparator)[1:] {
		words := strings.Fields(labelLine.ReplaceAllString(sample, ""))
		if len(words) == 0 {
			continue
		}
		took, err := time.ParseDuration(words[0])
		if err != nil {
			return times, fmt.Errorf("read a sample of the profile: %w", err)
		}
		times.all += took
		if i := stageOf(words[1:]); i >= 0 {
			times.stages[i] += took
		}
	}
	if i := slices.Index(times.stages[:], 0); i >= 0 {
		return times, fmt.Errorf("the profile has no sample of the stage %q, in %s: measure for longer, or update commands/stages.go if the design has changed",
			stages[i].name, strings.Join(stages[i].roots, " or "))
	}
	return times, nil
}

// stageOf returns the index of the stage of a stack, or -1.
func stageOf(functions []string) int {
	for _, function := range functions {
		function = function[strings.LastIndexByte(function, '/')+1:]
		if i := slices.IndexFunc(stages[:], func(s stage) bool { return slices.Contains(s.roots, function) }); i >= 0 {
			return i
		}
	}
	return -1
}
