package share

// spareShare is the part of a pool up to which memory may serve speed alone.
const spareShare = 16

// GrowSpare is Grow for memory that the caller can do without. It fails long before other callers would be refused.
func (a *Account) GrowSpare(n int) bool {
	return a.pool.Used()+int64(n) <= a.pool.limit/spareShare && a.Grow(n)
}
