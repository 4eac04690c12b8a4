package values_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/values"
)

// BenchmarkConvert converts a result as a node and its caller do.
func BenchmarkConvert(b *testing.B) {
	type item struct {
		Name  string
		Count int
	}
	type order struct {
		Items   []item
		Placed  time.Time
		Timeout time.Duration
		Note    values.Value
		Token   []byte
	}
	result := order{[]item{{"tea", 1}, {"rice", 2}}, time.Unix(1e9, 0), time.Minute, values.Int(7), []byte("token")}
	for b.Loop() {
		v, err := values.Of(result)
		if err == nil {
			err = v.Into(new(order))
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
