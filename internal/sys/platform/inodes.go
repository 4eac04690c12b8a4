package platform

// Inodes counts the files that a file system can hold. Total is 0 if that is unknown or unlimited.
type Inodes struct{ Free, Total int64 }

// inodesWanted is the number of free inodes that a node should have: a state of 100 GB has a few thousand files.
const inodesWanted = 10_000

// Wanted returns how many inodes should be free.
func (i Inodes) Wanted() int64 { return min(inodesWanted, i.Total/10) }

// Low reports whether fewer than Wanted are free.
func (i Inodes) Low() bool { return i.isValid() && i.Free < i.Wanted() }

// isValid reports whether the numbers are a count. For "unknown", btrfs has a total of 0, and CephFS has -1 free.
func (i Inodes) isValid() bool { return i.Total > 0 && i.Free >= 0 && i.Free <= i.Total }
