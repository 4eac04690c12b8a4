package changes

import (
	"errors"
	"net/netip"

	"github.com/quorate/quorate"
)

var (
	byAddr = quorate.NewTable[netip.Addr, Host]("hosts_by_addr")

	fillAddrs = quorate.NewBackfill(hosts, "hosts_by_addr.fill", func(tx *quorate.Tx, text string, _ Host) error {
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.String() != text { // copyHost would not find the row
			return errors.New("the key is not an address as netip.Addr prints it") // the status names the row
		}
		copyHost(tx, addr)
		return nil
	})
	pruneAddrs = quorate.NewBackfill(byAddr, "hosts_by_addr.prune", func(tx *quorate.Tx, addr netip.Addr, _ Host) error {
		copyHost(tx, addr)
		return nil
	})
)

// copyHost makes byAddr agree with hosts. Call it after each write to hosts.
func copyHost(tx *quorate.Tx, addr netip.Addr) {
	if h, found := hosts.Get(tx, addr.String()); found {
		byAddr.PutWithExpiry(tx, addr, h, hosts.Expiry(tx, addr.String()))
	} else {
		byAddr.Delete(tx, addr)
	}
}

func hostAt(from quorate.Reader, addr netip.Addr) (Host, bool) {
	if fillAddrs.Complete(from) && pruneAddrs.Complete(from) {
		return byAddr.Get(from, addr)
	}
	return hosts.Get(from, addr.String())
}
