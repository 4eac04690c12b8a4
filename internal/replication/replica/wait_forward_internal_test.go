package replica

import (
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
)

func waitRequest(left, waited uint64, calls int) []byte {
	var body []byte
	for _, number := range []uint64{7, left, waited} {
		body = binary.LittleEndian.AppendUint64(body, number)
	}
	list := make([]quorate.Call, calls)
	for i := range list {
		list[i].Name = "TAKE"
	}
	return entry.AppendCalls(body, list)
}

func TestReadWait(t *testing.T) {
	for want, body := range map[core.Wait][]byte{
		{Max: time.Minute, Waited: time.Second}: waitRequest(60e9, 1e9, 1),
		{Max: callTimeMax, Waited: callTimeMax}: waitRequest(math.MaxUint64, 1<<63, 1),
	} {
		tag, wait, calls, err := readWait(body)
		if err != nil || tag != 7 || wait != want || len(calls) != 1 || calls[0].Name != "TAKE" {
			t.Errorf("got %d, %+v, %+v, %v, want %+v", tag, wait, calls, err, want)
		}
	}
	whole := waitRequest(1, 1, 1)
	invalid := [][]byte{waitRequest(1, 1, 0), waitRequest(1, 1, 2), append(waitRequest(1, 1, 1), 0)}
	for size := range whole {
		invalid = append(invalid, whole[:size])
	}
	for _, body := range invalid {
		if _, _, _, err := readWait(body); err == nil {
			t.Errorf("%x is accepted", body)
		}
	}
}

func FuzzReadWait(f *testing.F) {
	f.Add(waitRequest(60e9, 1e9, 1))
	f.Add(waitRequest(math.MaxUint64, 1<<63, 2))
	f.Fuzz(func(t *testing.T, body []byte) {
		_, wait, calls, err := readWait(body)
		if err == nil && (len(calls) != 1 || min(wait.Max, wait.Waited) < 0 || max(wait.Max, wait.Waited) > callTimeMax) {
			t.Errorf("%d calls are accepted with %+v", len(calls), wait)
		}
	})
}
