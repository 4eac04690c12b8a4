package kv_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

func TestDeletePrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		on := inmem.New(kv.Service)
		others := []string{"kv\x00b", "kv\x00c", "kv\x00c;", "kv\x00d", "kv.1\x00c:1"}
		for _, key := range others {
			on.Data[key] = inmem.Item{Value: "\x02"}
		}
		for i := range 2_500 {
			on.Data[fmt.Sprintf("kv\x00c:%04d", i)] = inmem.Item{Value: "\x02"}
		}
		if _, err := quorate.Do(t.Context(), on, kv.DeletePrefix{}); quorate.CodeOf(err) != quorate.CodeInvalid {
			t.Errorf("an empty prefix: %v", err)
		}
		for _, dryRun := range []bool{true, false} {
			call := kv.DeletePrefix{Prefix: "c:", DryRun: dryRun}
			for _, want := range []kv.PrefixBatch{{Keys: 2_000, Next: "c:1999", More: true}, {Keys: 500, Next: "c:2499"}} {
				got, err := quorate.Do(t.Context(), on, call)
				if err != nil || got != want {
					t.Fatalf("%+v is %v, %v, want %v", call, got, err, want)
				}
				call.After = got.Next
			}
		}
		if len(on.Data) != len(others) {
			t.Errorf("%d records are left, want %d", len(on.Data), len(others))
		}
	})
}

type ownDeletePrefix struct{}

func (ownDeletePrefix) Apply(*quorate.Tx) (bool, error) { return true, nil }

func TestDeletePrefix_YieldsToOwnOperation(t *testing.T) {
	for _, name := range []string{"DELETE_PREFIX", "DELETE-PREFIX"} {
		own := quorate.Write[ownDeletePrefix](name, "")
		for _, service := range []*quorate.Service{quorate.Define("s", kv.Service, own), quorate.Define("s", own, kv.Service)} {
			if ran, err := quorate.Do(t.Context(), inmem.New(service), ownDeletePrefix{}); !ran || len(service.Operations()) != len(kv.Service.Operations()) {
				t.Errorf("%s has not replaced the built-in operation: %v", name, err)
			}
		}
	}
}
