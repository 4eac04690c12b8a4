package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peers"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/text/shellword"
)

// A node that finds its log, its vote or its identity damaged when it starts does not know what it has promised. It must
// never vote under its id again. If the other members have a sound majority, it sets its data aside and joins as a new
// member, like a node that has lost its disk. Otherwise it changes nothing.

func (c Config) knownAddrs() []string { return peers.KnownAddrs(c.peers(), c.directory()) }

func (c Config) isAlone() bool { return peers.IsAlone(c.peers(), c.directory()) }

// planRejoin handles damage that keeps a node from starting. It returns nil if the next start joins as a new member, and
// otherwise the error for the operator.
func (c Config) planRejoin(damage error, service string) error {
	d := c.directory()
	if err := d.Lock(); err != nil {
		return errors.Join(damage, err)
	}
	defer d.Close()
	id, _ := d.Load() // it may be the damaged file
	// The only voter asks too, because one of its observers may have recovered the cluster.
	addrs := peers.AwaitSoundMajority(c.peers(), d, service, id)
	switch {
	case len(addrs) > 0:
	case !c.isAlone():
		return c.adviseToWait(damage)
	case errors.Is(damage, wal.ErrCorrupt):
		return fmt.Errorf("%w; or run `quorate recover --data-dir %s`, which shows what the state and the rest of the log can save",
			c.adviseRestore(damage), shellword.Or(c.Dir, "DIR"))
	default:
		return c.adviseRestore(damage)
	}
	d.OpenJournal()
	record, now := d.Journal.Record(), c.platform.Now()
	if refusal := record.Refusal(c.NoRepair, now); refusal != "" {
		return c.adviseRejoin(fmt.Errorf("%w; %s", damage, refusal))
	}
	if datadir.IsMissing(damage) {
		return c.adviseRejoin(damage) // a volume may not be mounted
	}
	kind := integrity.SmallFile
	if errors.Is(damage, wal.ErrCorrupt) {
		kind = integrity.LogFile
	}
	rejoin := &integrity.Rejoin{Damage: record.NewDamage(kind, damage.Error(), now), Addrs: addrs, Aside: cmp.Or(id.Node, transport.NewNodeID())}
	rejoin.Damage.Next = "the node joins its cluster as a new member"
	d.Journal.Change(func(r *integrity.Record) { r.Rejoin, r.Damage = rejoin, nil })
	c.oldData().MakeRoom(0)
	if err := d.Journal.Save(); err != nil {
		return c.explain(fmt.Errorf("prepare the repair (%v): %w", damage, err))
	}
	c.Log.Error("the data of this node is damaged, and the other members have a sound majority: it joins them as a new member", "error", damage)
	return nil
}

// forRejoin returns the configuration of a node that may be joining as a new member. It must not form a cluster then.
func (c Config) forRejoin(d *datadir.Dir) Config {
	if rejoin := d.Journal.Record().Rejoin; rejoin != nil {
		known := slices.DeleteFunc(slices.Clone(rejoin.Addrs), func(addr string) bool { return slices.Contains(c.Join, addr) })
		join := slices.Concat(c.Join, known) // Join is first, because the members may have moved since
		c.Join, c.Alone, c.AloneAfter, c.Restore = join[:min(len(join), peers.JoinMax)], false, 0, nil
	}
	return c
}

// unstartableAdvice is the next step for a cluster with a Member.Unstartable.
const unstartableAdvice = "Leave the damaged member running, and start the members that are down: it joins anew once the others have a sound majority. " +
	"If they cannot have one, run `quorate recover` on a sound member."
