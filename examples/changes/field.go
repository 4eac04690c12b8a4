package changes

import (
	"strings"

	"github.com/quorate/quorate"
)

// HostV2 is Host with an appended field.
type HostV2 struct {
	Name   string
	Labels []string
	Notes  string
	Domain string
}

func withDomain(h HostV2) HostV2 {
	_, h.Domain, _ = strings.Cut(h.Name, ".")
	return h
}

var (
	hostsV2     = quorate.NewTable[string, HostV2]("hosts")
	fillDomains = quorate.NewBackfill(hostsV2, "hosts.domain", func(tx *quorate.Tx, addr string, h HostV2) error {
		hostsV2.Replace(tx, addr, withDomain(h)) // keeps the expiry
		return nil
	})
)

func domainOf(from quorate.Reader, addr string) string {
	h, _ := hostsV2.Get(from, addr)
	if !fillDomains.Complete(from) {
		h = withDomain(h)
	}
	return h.Domain
}
