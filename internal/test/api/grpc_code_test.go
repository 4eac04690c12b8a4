package api_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
)

// grpcNames is the status codes of gRPC, in the order of their numbers.
var grpcNames = strings.Fields(`OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED
	RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED`)

// ownCode stands for the codes of a service.
const ownCode = "your own"

// declaredCodes returns the exported codes in the source of the package, and ownCode.
func declaredCodes(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../../../*.go")
	if err != nil {
		t.Fatal(err)
	}
	declaration := regexp.MustCompile(`(?m)^(?:\t|const )[A-Z]\w* +Code = "(\w+)"`)
	codes := []string{ownCode}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			codes = append(codes, string(match[1]))
		}
	}
	slices.Sort(codes)
	return codes
}

// documentedCodes returns the other cells of each row in the table of docs/reference/errors.md, by code.
func documentedCodes(t *testing.T) map[string][]string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| code | retryable | gRPC code |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := make(map[string][]string)
	for line := range strings.Lines(strings.ReplaceAll(table, "`", "")) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		for code := range strings.SplitSeq(cells[0], ", ") {
			rows[code] = cells[1:]
		}
	}
	return rows
}

func TestGRPCCode_IsThatOfTheManual(t *testing.T) {
	rows := documentedCodes(t)
	if documented, declared := slices.Sorted(maps.Keys(rows)), declaredCodes(t); !slices.Equal(documented, declared) {
		t.Fatalf("docs/reference/errors.md has the codes\n%q, and the package has\n%q", documented, declared)
	}
	yes := map[bool]string{true: "yes", false: "no"}
	for code, want := range rows {
		err := fmt.Errorf("wrapped: %w", &quorate.Error{Code: quorate.Code(code)})
		for _, idempotent := range []bool{false, true} {
			got := []string{yes[quorate.Retryable(err, idempotent)], grpcNames[quorate.GRPCCode(err, idempotent)]}
			if !slices.Equal(got, want) {
				t.Errorf("%s, idempotent %v: got %q, and docs/reference/errors.md says %q", code, idempotent, got, want)
			}
		}
	}
}

// A client that sees only the code must not take an unknown outcome for a refusal, nor apply a command twice.
func TestGRPCCode_UnknownOutcome(t *testing.T) {
	for _, code := range declaredCodes(t) {
		err := &quorate.Error{Code: quorate.Code(code), OutcomeUnknown: true}
		if got := grpcNames[quorate.GRPCCode(err, false)]; got != "UNKNOWN" {
			t.Errorf("%s without an id: got %s", code, got)
		}
		want := "UNKNOWN"
		if slices.Contains([]string{"unavailable", "too_stale", "overloaded", "internal"}, code) {
			want = "UNAVAILABLE"
		}
		if got := grpcNames[quorate.GRPCCode(err, true)]; got != want {
			t.Errorf("%s with an id: got %s, want %s", code, got, want)
		}
	}
}

func TestGRPCCode_WithoutACode(t *testing.T) {
	for err, want := range map[error]string{nil: "OK", errors.New("plain"): "INTERNAL"} {
		if got := grpcNames[quorate.GRPCCode(err, true)]; got != want || quorate.Retryable(err, true) {
			t.Errorf("%v: got %s, retryable %v; want %s, false", err, got, quorate.Retryable(err, true), want)
		}
	}
}
