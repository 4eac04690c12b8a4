package changes

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// splitAttachedHost is splitHost for hosts that may be attached to a session. Also call it after each Attach and Detach of a host.
func splitAttachedHost(tx *quorate.Tx, addr string) error {
	_, found := hosts.Get(tx, addr)
	if session, attached := lease.Owner(tx, hosts, addr); found && attached {
		return errors.Join(splitHost(tx, addr), lease.Attach(tx, session, machines, addr), lease.Attach(tx, session, notes, addr))
	}
	lease.Detach(tx, machines, addr)
	lease.Detach(tx, notes, addr)
	return splitHost(tx, addr)
}
