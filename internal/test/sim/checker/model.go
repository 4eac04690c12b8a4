package checker

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/workload"
)

// step applies an operation to the value of its key and returns the answer: a model of the kv
// service.
func step(was workload.Content, o *workload.Operation) (now workload.Content, reply workload.Answer) {
	switch o.Name {
	case "get":
		if was == "" {
			return was, workload.Answer{Code: quorate.CodeNotFound}
		}
		return was, workload.Answer{Value: was}
	case "put":
		return o.Put, workload.Answer{Value: o.Put}
	case "cas":
		if was != o.Expect {
			return was, workload.Answer{Code: quorate.CodeConflict, There: was}
		}
		return o.Put, workload.Answer{Value: o.Put}
	case "delete":
		return "", workload.Answer{Value: workload.Content(fmt.Sprintf("b%v", was != ""))}
	}
	if was != "" && was[0] != 'i' {
		return was, workload.Answer{Code: quorate.CodeWrongType}
	}
	n := o.By
	if was != "" {
		held, _ := strconv.ParseInt(string(was[1:]), 10, 64)
		n += held
	}
	now = workload.Content("i" + strconv.FormatInt(n, 10))
	return now, workload.Answer{Value: now}
}

// Model is the kv service for porcupine, for the operations of one key.
var Model = porcupine.Model{
	Init: func() any { return workload.Content("") },
	Step: func(state, input, output any) (bool, any) {
		now, reply := step(state.(workload.Content), input.(*workload.Operation))
		got, known := output.(workload.Answer)
		if !known {
			return true, now
		}
		got.Index = 0
		return got == reply, now
	},
	DescribeOperation: func(input, output any) string {
		o := input.(*workload.Operation)
		call := o.Name
		switch o.Name {
		case "inc":
			call += fmt.Sprintf(" by %d", o.By)
		case "put":
			call += fmt.Sprintf(" %.12s", o.Put)
		case "cas":
			call += fmt.Sprintf(" %.12s for %.12s", o.Put, o.Expect)
		}
		if got, known := output.(workload.Answer); known {
			return fmt.Sprintf("%s: %.12s%s %.12s @%d", call, got.Value, got.Code, got.There, got.Index)
		}
		return call + ": unknown"
	},
	DescribeState: func(state any) string { return fmt.Sprintf("%.24s", state) },
}

// porcupineMax bounds the real time that porcupine may take for one key.
const porcupineMax = 10 * time.Second

// Linearizable checks the history of every key. It returns how many operations it checked and, for
// the first key that fails, the reason and the drawing.
func Linearizable(all []*workload.Operation) (checked int, wrong string, drawing *porcupine.LinearizationInfo) {
	byKey := make(map[string][]porcupine.Operation)
	for _, o := range all {
		op := porcupine.Operation{ClientId: o.Client, Input: o, Call: o.Called, Output: o.Answer, Return: o.Returned}
		switch {
		case o.Stale > 0 || o.Outcome == workload.NotApplied || o.Outcome == workload.Unknown && !o.Writes():
			continue
		case o.Outcome == workload.Unknown:
			op.Output, op.Return = nil, math.MaxInt64
		}
		byKey[o.Key] = append(byKey[o.Key], op)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		operations := byKey[key]
		checked += len(operations)
		// Each write of unknown outcome multiplies the search. Any of them may never happen, so an order without
		// those that left no mark is one of the whole history.
		likely := slices.DeleteFunc(slices.Clone(operations), func(op porcupine.Operation) bool {
			return op.Output == nil && op.Input.(*workload.Operation).Effect == 0
		})
		result := porcupine.CheckOperationsTimeout(Model, likely, porcupineMax)
		if result != porcupine.Ok {
			result = porcupine.CheckOperationsTimeout(Model, operations, porcupineMax)
		}
		if result != porcupine.Ok && wrong == "" {
			_, info := porcupine.CheckOperationsVerbose(Model, operations, porcupineMax)
			wrong = fmt.Sprintf("the %d operations on key %s: porcupine reports %s", len(operations), key, strings.ToLower(string(result)))
			drawing = &info
		}
	}
	return checked, wrong, drawing
}
