//go:build !linux && !darwin && !freebsd

package platform

func systemInodes(string) Inodes { return Inodes{} }
