//go:build long

package kv_test

import (
	"testing"

	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

// Commands of other services call Apply, which sees no defaults.
func TestApply_WithoutDefaults(t *testing.T) {
	tx := quoratetest.NewTx(t, kv.Service)
	for want := int64(1); want < 3; want++ {
		if got, err := (kv.Inc{Key: "k"}).Apply(tx); got != want || err != nil {
			t.Errorf("Inc: %d, %v, want %d", got, err, want)
		}
	}
	if page, err := (kv.Scan{}).Read(&tx.View); len(page.Keys) != 1 || err != nil {
		t.Errorf("Scan: %+v, %v", page, err)
	}
	if count, err := (kv.Size{}).Read(&tx.View); count.Keys != 1 || err != nil {
		t.Errorf("Size: %+v, %v", count, err)
	}
}
