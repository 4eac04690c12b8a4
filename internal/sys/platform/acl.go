package platform

import (
	"regexp"
	"slices"
	"strings"
)

// This file decides on the ACLs of Windows, which it handles as SDDL text. It compiles everywhere, since Wine keeps no ACLs
// for a test to examine.

var (
	// aclEntry matches the type, the flags, the rights and the account of an unconditional entry.
	aclEntry = regexp.MustCompile(`\(([AD]);(\w*);(\w*);;;([\w-]+)\)`)
	// namedAccount matches the accounts and groups of a machine, a domain or Entra ID, services, the owner and
	// administrators. It does not match Everyone, Users, Authenticated Users and their like.
	namedAccount = regexp.MustCompile(`^(S-1-5-21-.*|S-1-12-1-.*|S-1-5-80(-\d+){5}|OW|CO|SY|BA|BO|LA|LS|NS|DA|EA|DC)$`)
	// domainUsers matches Domain Users and Domain Guests.
	domainUsers = regexp.MustCompile(`^S-1-5-21-.*-51[34]$`)
)

// restrictedACL returns the ACL for a new file or directory that has inherited one. The result grants all rights to the
// owner, the system and administrators, and keeps denials and the rights of named accounts. It is empty if the inherited
// ACL is such an ACL, so that later grants on the parent still reach the file.
func restrictedACL(inherited string, isDir bool) string {
	lacking := []string{"OW", "SY", "BA"}
	var kept []string
	for _, entry := range aclEntry.FindAllStringSubmatch(inherited, -1) {
		kind, flags, rights, account := entry[1], strings.ReplaceAll(entry[2], "ID", ""), entry[3], entry[4]
		if kind == "A" && (!namedAccount.MatchString(account) || domainUsers.MatchString(account)) {
			continue
		}
		kept = append(kept, "("+kind+";"+flags+";"+rights+";;;"+account+")")
		lacking = slices.DeleteFunc(lacking, func(account string) bool { return kept[len(kept)-1] == fullAccess(account, isDir) })
	}
	if len(lacking) == 0 && len(kept) == strings.Count(inherited, "(") {
		return ""
	}
	for _, account := range lacking {
		kept = append(kept, fullAccess(account, isDir))
	}
	return "D:P" + strings.Join(kept, "")
}

// fullAccess returns the entry that grants all rights to an account, for a directory also on its contents.
func fullAccess(account string, isDir bool) string {
	if isDir {
		return "(A;OICI;FA;;;" + account + ")"
	}
	return "(A;;FA;;;" + account + ")"
}
