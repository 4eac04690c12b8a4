package notation

import "fmt"

// FormatBytes returns bytes in decimal units.
func FormatBytes(bytes int64) string {
	if bytes < 1000 {
		return fmt.Sprintf("%d B", bytes)
	}
	value, prefixes := float64(bytes)/1000, "kMGTPE"
	for value >= 999.95 {
		value, prefixes = value/1000, prefixes[1:]
	}
	return fmt.Sprintf("%.1f %cB", value, prefixes[0])
}
