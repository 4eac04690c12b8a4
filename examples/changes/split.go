package changes

import "github.com/quorate/quorate"

// Machine is a Host without its notes.
type Machine struct {
	Name   string
	Labels []string
}

var (
	machines = quorate.NewTable[string, Machine]("machines")
	notes    = quorate.NewTable[string, string]("notes")

	fillMachines = quorate.NewBackfill(hosts, "machines.fill", func(tx *quorate.Tx, addr string, _ Host) error {
		return splitHost(tx, addr)
	})
	pruneMachines = quorate.NewBackfill(machines, "machines.prune", func(tx *quorate.Tx, addr string, _ Machine) error {
		return splitHost(tx, addr)
	})
)

// splitHost makes the new tables agree with hosts. Call it after each write to hosts.
func splitHost(tx *quorate.Tx, addr string) error {
	h, found := hosts.Get(tx, addr)
	if !found {
		machines.Delete(tx, addr)
		notes.Delete(tx, addr)
		return nil
	}
	expiry := hosts.Expiry(tx, addr)
	machines.PutWithExpiry(tx, addr, Machine{h.Name, h.Labels}, expiry)
	notes.PutWithExpiry(tx, addr, h.Notes, expiry)
	return nil
}

func notesOf(from quorate.Reader, addr string) (string, bool) {
	if fillMachines.Complete(from) && pruneMachines.Complete(from) {
		return notes.Get(from, addr)
	}
	h, found := hosts.Get(from, addr)
	return h.Notes, found
}
