//go:build !unix

package platform

// giveToOwner does nothing: on Windows a new file inherits the accounts that its directory names.
func giveToOwner(string, bool) {}

// CheckOwner returns nil: no file here is bound to the account that has made it.
func CheckOwner(string) error { return nil }

// OtherOwner returns nil, as CheckOwner does.
func OtherOwner(string) error { return nil }
