package args_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/args"
)

func randomCalls(random *rand.Rand, most int) []args.Call {
	texts := [][]byte{nil, {}, []byte("1=0"), []byte("one script"), []byte("another script")}
	calls := make([]args.Call, random.IntN(most))
	for i := range calls {
		calls[i].Name = []string{"EVAL", "PUT"}[random.IntN(2)]
		for range random.IntN(4) {
			calls[i].Args = append(calls[i].Args, texts[random.IntN(len(texts))])
		}
	}
	return calls
}

func TestTxn_Repeats_MeanTheSameCalls(t *testing.T) {
	shortened := 0
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		txn := args.Txn{Each: true, Then: randomCalls(random, 20), Else: randomCalls(random, 3)}
		for _, call := range randomCalls(random, 3) {
			txn.If = append(txn.If, args.Condition{Call: call, Fails: "not_found"})
		}
		plain, _ := txn.Encode()
		txn.MarkRepeats(func(call args.Call) bool { return call.Name == "EVAL" })
		short, _ := txn.Encode()
		if got := args.WithoutRepeats(short, math.MaxInt); !slices.EqualFunc(got, plain, bytes.Equal) {
			t.Fatalf("seed %d: %q stands for %q, want %q", seed, short, got, plain)
		}
		if args.HasRepeats(short) {
			shortened++
			if !args.HasRepeats(args.WithoutRepeats(short, 10)) {
				t.Fatalf("seed %d: the transaction was written out beyond the limit", seed)
			}
		}
		decoded, err := args.DecodeTxn(short)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for position, call := range decoded.FirstArguments() {
			if &short[position] != &call.Args[0] {
				t.Fatalf("seed %d: argument %d of %q is not the first of %q", seed, position, short, call.Args)
			}
		}
	}
	if shortened < 50 {
		t.Errorf("only %d transactions had repeats", shortened)
	}
}

func TestDecodeTxn_InvalidRepeats(t *testing.T) {
	for _, text := range []string{
		"each 0 2 EVAL 1 text EVAL 0=0", "repeats 0 1 EVAL 1 text EVAL 0=0", "repeats 0 1 EVAL 0=0", "repeats 0 2 EVAL 1 text EVAL 0=1",
		"repeats 0 2 EVAL 0 EVAL 0=0", "repeats 0 2 EVAL 1 text EVAL 1=0", "repeats 0 2 EVAL 1 text EVAL 0=-1", "repeats 0 2 EVAL 1 text EVAL =",
		"repeats 0 2 EVAL 1 " + strings.Repeat("x", args.RepeatedBytesMax+1) + " EVAL 0=0",
	} {
		if _, err := args.DecodeTxn(bytes.Fields([]byte(text))); err == nil {
			t.Errorf("%.60s was accepted", text)
		}
	}
}
