//go:build !unix

package migrate

// keepOwner does nothing: the owner of files is kept only on Unix.
func keepOwner(directory) error { return nil }
