package backupfile

import "io"

// WarningOf returns the result of the method Warning of a backup, or "" if it has no such method.
func WarningOf(backup io.Reader) string {
	if warns, ok := backup.(interface{ Warning() string }); ok {
		return warns.Warning()
	}
	return ""
}
