package codec

import (
	"encoding/binary"
	"math"
)

// The rows of a table that was migrated begin with the version of the table, so that rows of two types can
// share it while the leader converts them:
//
//	02   02   01 03 65 76 65 d8 04
//	│    │    the row, as in a table of version 1
//	│    the version of the table, a uvarint from 2
//	VersionedRow

// VersionedRow is the first byte of a row of a table whose version is above 1.
const VersionedRow = 2

// AppendVersion appends what precedes each row of a table with a version.
func AppendVersion(dst []byte, version int) []byte {
	if version <= 1 {
		return dst
	}
	return binary.AppendUvarint(append(dst, VersionedRow), uint64(version))
}

// SplitVersion returns the version of the table that has stored a row, and the row without it.
func SplitVersion(stored []byte) (version int, row []byte) {
	if len(stored) == 0 || stored[0] != VersionedRow {
		return 1, stored
	}
	number, size := binary.Uvarint(stored[1:])
	if size <= 0 || number < 2 || number > math.MaxInt32 {
		return 1, stored // which cannot be read
	}
	return int(number), stored[1+size:]
}
