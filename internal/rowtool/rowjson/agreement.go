package rowjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/quorate/quorate/internal/rowtool/patch"
)

// A line that has both "row" and stored_row restores its stored bytes, so an edit of "row" would be ignored. The reader must
// refuse such a line. But it may be another release, with more, fewer or renamed fields, and then it cannot tell an edit
// from a difference between the types. So the writer adds a checksum of the pair:
//
//	{"table":"jobs","key":2,"row":{"tenant":"globex"},"stored_row":"AQZnbG9iZXgO","row_sum":"…"}
//
// The checksum is the CRC-32 (IEEE) of the normalized JSON and the stored bytes, in hexadecimal.

var errDisagreement = errors.New(`"row" and "stored_row" disagree, so one of them was edited. To restore the row as it was, remove "row", ` +
	`and change it afterwards with rows patch. To restore only "row", and lose what JSON does not show, remove "stored_row"`)

// CheckAgreement also accepts a line without a valid checksum, if this release shows the same JSON for the stored bytes.
func (t *typed) CheckAgreement(raw json.RawMessage, stored []byte, sum string) error {
	if sum == rowSum(raw, stored) {
		return nil
	}
	for _, p := range []Purpose{ForExport, ForInput} {
		if text, _ := t.rowText(stored, p); text != nil && bytes.Equal(patch.Normalize(text), patch.Normalize(raw)) {
			return nil
		}
	}
	return errDisagreement
}

func rowSum(text, stored []byte) string {
	return fmt.Sprintf("%08x", crc32.Update(crc32.ChecksumIEEE(patch.Normalize(text)), crc32.IEEETable, stored))
}
