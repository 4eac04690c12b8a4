package schema

// The kinds of findings. A cluster reports no IndexDiffers, since it fills such an index again. Only the rehearsal
// of a release looks for RefusedRows.
const (
	DuplicateKeys = "duplicate_keys"
	IndexDiffers  = "index_differs"
	InvalidRows   = "invalid_rows"
	RefusedRows   = "refused_rows"
	TableOmitted  = "table_omitted"
)

// Finding describes stored rows that a release keeps, although it would not write them. Findings are computed from the
// rows and never stored, so they do not depend on which releases have led before.
type Finding struct {
	Kind, Table, Index string
	// Count is the number of invalid rows, of rows with the same key in the index as an earlier row, or of entries that are
	// missing or wrong. Rows names the first of them.
	Count uint64
	Rows  string
}
