package host

import (
	"bytes"
	"time"

	"github.com/quorate/quorate/bench/internal/report"
)

// copyBytes is more than the caches of a core hold.
const copyBytes = 64 << 20

// CopyRate returns how many bytes a second one core copies within memory.
func CopyRate() float64 {
	from, to := bytes.Repeat([]byte{1}, copyBytes), make([]byte, copyBytes)
	rates := make([]float64, 5)
	for i := range rates {
		began := time.Now()
		rates[i] = float64(copy(to, from)) / max(time.Since(began), time.Microsecond).Seconds()
	}
	return report.Median(rates)
}
