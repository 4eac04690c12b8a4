package snapshots

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

func sampleMeta() *snapshotMeta {
	return &snapshotMeta{index: 1, term: 2, flushed: 3, generation: 4, configurationIndex: 5, configuration: []byte("conf")}
}

func TestSnapshotMeta_GoldenFile(t *testing.T) {
	got := sampleMeta().append(nil, 9)
	if golden := testkit.GoldenHex(t, "snapshot-meta-1", got, *rewrite); !bytes.Equal(got, golden) {
		t.Errorf("the metadata is %x, want %x", got, golden)
	}
	read, err := decodeMeta(got, 9)
	if err != nil || fmt.Sprint(read) != fmt.Sprint(sampleMeta()) {
		t.Errorf("%+v became %+v (%v)", sampleMeta(), read, err)
	}
	if _, err := decodeMeta(got, 8); err == nil {
		t.Error("the metadata of another group was accepted")
	}
}

func TestSnapshotMeta_Damaged(t *testing.T) {
	whole := sampleMeta().append(nil, 9)
	for i := range whole {
		for bit := range 8 {
			bad := slices.Clone(whole)
			bad[i] ^= 1 << bit
			if _, err := decodeMeta(bad, 9); err == nil {
				t.Errorf("bit %d of byte %d was changed unnoticed", bit, i)
			}
		}
		if _, err := decodeMeta(whole[:i], 9); err == nil {
			t.Errorf("%d of %d bytes were accepted", i, len(whole))
		}
	}
	if _, err := decodeMeta(append(slices.Clone(whole), 0), 9); err == nil {
		t.Error("an extra byte at the end was accepted")
	}
}

// FuzzSnapshotMeta decodes metadata with a correct checksum.
func FuzzSnapshotMeta(f *testing.F) {
	f.Add(sampleMeta().append(nil, 1))
	f.Add([]byte(metaMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		data = append(slices.Clone(data), make([]byte, 4)...)
		body := data[:len(data)-4]
		binary.LittleEndian.PutUint32(data[len(body):], crc32.Checksum(body, castagnoli))
		testkit.CheckDecodeAlloc(t, data, func() int { _, _ = decodeMeta(data, 1); return 0 })
		n, err := decodeMeta(data, 1)
		if err == nil && !bytes.Equal(n.append(nil, 1), data) {
			t.Fatalf("%x decodes to %+v, which is encoded as %x", data, n, n.append(nil, 1))
		}
	})
}
