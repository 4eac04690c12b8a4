package integrity_test

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/integrity"
)

var now = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

func open(data []byte) (j *integrity.Journal, file *[]byte) {
	file = new([]byte)
	write := func(data []byte) error {
		*file = data
		return nil
	}
	return integrity.OpenJournal(data, nil, write, slog.New(slog.DiscardHandler)), file
}

func TestJournal_DamagedFile_BeginsEmpty(t *testing.T) {
	const golden = `{"checksum":8119050,"record":{"damage":{"kind":"contents","cause":"a \u003c b","found":"2030-01-02T03:04:05Z"}}}` + "\n"
	j, file := open(nil)
	j.Change(func(r *integrity.Record) { r.Damage = new(r.NewDamage(integrity.Contents, "a < b", now)) })
	if err := j.Save(); err != nil || string(*file) != golden {
		t.Fatalf("the file is %s (%v)", *file, err)
	}
	if read, _ := open(*file); !reflect.DeepEqual(read.Record(), j.Record()) {
		t.Errorf("the record is read as %+v", read.Record())
	}
	for bit := range 8 * len(golden) {
		damaged := []byte(golden)
		damaged[bit/8] ^= 1 << (bit % 8)
		if read, _ := open(damaged); read.Record().Damage != nil && !reflect.DeepEqual(read.Record(), j.Record()) {
			t.Fatalf("with bit %d flipped, the damage is %+v", bit, read.Record().Damage)
		}
	}
}

// The status of a member is one frame of 64 KiB, which has other parts too.
func TestRecord_IsBounded(t *testing.T) {
	var r integrity.Record
	for range 100 {
		r.AddRepair(integrity.Repair{Damage: r.NewDamage(integrity.StateFile, strings.Repeat("<", 10_000), now), Method: integrity.Refilled, At: now})
	}
	if text, _ := json.Marshal(r); len(text) > 24<<10 || r.RepairCount != 100 {
		t.Errorf("%d repairs take %d bytes", r.RepairCount, len(text))
	}
	key := bytes.Repeat([]byte{0xff}, quorate.KeyBytesMax+16)
	r.Comparing = &integrity.Comparison{Next: key}
	if text, _ := json.Marshal(r); len(text) > integrity.JournalBytesMax*3/4 {
		t.Errorf("the record takes %d bytes", len(text))
	}
}

func TestRecord_Refusal(t *testing.T) {
	var r integrity.Record
	for hour := range time.Duration(4) {
		if refusal := r.Refusal(false, now); refusal != "" {
			t.Fatalf("after %d repairs: %s", hour, refusal)
		}
		r.AddRepair(integrity.Repair{Method: integrity.Refilled, At: now.Add(hour * time.Hour)})
		r.AddRepair(integrity.Repair{Method: integrity.Rewritten, At: now.Add(hour * time.Hour)})
	}
	if !strings.Contains(r.Refusal(false, now.Add(23*time.Hour)), "hardware") || r.Refusal(false, now.Add(25*time.Hour)) != "" {
		t.Errorf("the refusal does not last for a day")
	}
}
