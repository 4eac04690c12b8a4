package changes

import (
	"slices"

	"github.com/quorate/quorate"
)

// Label is a key that says that a host has a label.
type Label struct{ Label, Addr string }

var (
	labels = quorate.NewTable[Label, struct{}]("labels")

	fillLabels = quorate.NewBackfill(hosts, "labels.fill", func(tx *quorate.Tx, addr string, h Host) error {
		syncLabels(tx, addr, h.Labels...)
		return nil
	})
	pruneLabels = quorate.NewBackfill(labels, "labels.prune", func(tx *quorate.Tx, key Label, _ struct{}) error {
		syncLabels(tx, key.Addr, key.Label)
		return nil
	})
)

// syncLabels makes some labels agree with hosts. Call it after each write to hosts, with the labels from before and after.
func syncLabels(tx *quorate.Tx, addr string, names ...string) {
	h, _ := hosts.Get(tx, addr)
	for _, name := range names {
		if slices.Contains(h.Labels, name) {
			labels.PutWithExpiry(tx, Label{name, addr}, struct{}{}, hosts.Expiry(tx, addr))
		} else {
			labels.Delete(tx, Label{name, addr})
		}
	}
}

func withLabel(from quorate.Reader, name string) (addrs []string) {
	if fillLabels.Complete(from) && pruneLabels.Complete(from) {
		return labeled(from, name)
	}
	for addr, h := range hosts.Range(from) {
		if slices.Contains(h.Labels, name) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func labeled(from quorate.Reader, name string) (addrs []string) {
	for key := range labels.Keys(from, quorate.PrefixFields(Label{Label: name}, 1)) {
		if h, _ := hosts.Get(from, key.Addr); slices.Contains(h.Labels, name) { // a label may expire just after its host
			addrs = append(addrs, key.Addr)
		}
	}
	return addrs
}
