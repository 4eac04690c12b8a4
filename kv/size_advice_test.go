package kv_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

func TestSizeAdvice_OnlyIfTheLimitCanRise(t *testing.T) {
	for _, limit := range []int{2 << 20, quorate.SizeLimitMax} {
		on := inmem.New(quorate.Define("large", kv.Service, quorate.SizeLimit(limit)))
		_, ofArguments := quorate.Do(t.Context(), on, kv.Put{Key: "k", Value: values.Bytes(make([]byte, limit))})
		_, ofString := quorate.Do(t.Context(), on, kv.SetRange{Key: "k", Offset: int64(limit), Value: []byte("x")})
		for _, err := range []error{ofArguments, ofString} {
			if quorate.CodeOf(err) != quorate.CodeTooLarge || strings.Contains(err.Error(), "can raise") != (limit < quorate.SizeLimitMax) {
				t.Errorf("with a limit of %d: %v", limit, err)
			}
		}
	}
}
