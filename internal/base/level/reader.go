package level

import "context"

const (
	// Header is the HTTP header in which a caller declares the highest level whose backups it reads.
	Header = "Quorate-Level-Max"
	// Undeclared is the level of a caller without Header. It may be the backup command of v0.2.0, which reads
	// level 1, or of v0.3.0, which reads level 2. Their requests are identical.
	Undeclared = 0
)

type readerKey struct{}

// WithReader returns the context of a backup for a caller that reads up to the given level, which may be Undeclared.
func WithReader(ctx context.Context, level int) context.Context {
	return context.WithValue(ctx, readerKey{}, level)
}

// OfReader returns the level that WithReader has set, or Max for a caller in this process.
func OfReader(ctx context.Context) int {
	if level, ok := ctx.Value(readerKey{}).(int); ok {
		return level
	}
	return Max
}
