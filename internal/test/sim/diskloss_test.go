package sim_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/node"
)

// destroyDisk destroys what a node has promised on its disk. A node on the rest of its disk must not
// take part as if nothing had happened: it is refused. On an empty disk it joins as a new member and
// takes the place of the old one.
func (w *simulation) destroyDisk(k kind, p *machine, dice *rand.Rand) {
	if !w.lockMembers() {
		return
	}
	defer w.unlockMembers()
	lost := false
	p.exclusive(func() {
		l := p.running()
		if l == nil || !w.mayLose(l.id) || p.mayRejoin() {
			return
		}
		p.crash(l, 0)
		damaged := p.currentDisk()
		switch k {
		case loseWAL:
			if err := damaged.RemoveAll(logDir); err != nil {
				w.fail("simulator", "remove the log of n%d: %v", p.index, err)
			}
		case corrupt:
			where, err := flipLogBit(damaged, p.currentJournal(), dice)
			if err != nil {
				w.fail("simulator", "flip a bit of n%d: %v", p.index, err)
			}
			if where == "" {
				p.start() // the log has no record in which a flipped bit is certain to show
				return
			}
			w.logEvent("n%d: a bit is flipped in %s", p.index, where)
		}
		w.stats.countFault(k)
		lost = true
		p.loseDisk(l.id)
		switch {
		case k != replace:
			p.startDamaged(damaged, string(k))
		case dice.IntN(2) == 0:
			p.startForgotten()
		}
		p.replaceDisk()
	})
	if lost {
		w.untilSilent()
	}
}

// untilSilent waits until the leader has noticed that a member does not answer.
func (w *simulation) untilSilent() { sleep(w.ctx, 2*w.plan.ElectionTimeout) }

// loseDisk notes that the disk of a node is lost.
func (p *machine) loseDisk(id string) {
	p.sim.mu.Lock()
	defer p.sim.mu.Unlock()
	p.sim.disks[id].lost = true
}

// replaceDisk starts a node on an empty disk, as an operator does after a loss. The caller holds
// startStop.
func (p *machine) replaceDisk() {
	p.mu.Lock()
	p.out, p.image = "", vfs.NewCrashableMem()
	p.mu.Unlock()
	p.start()
}

// startDamaged starts a node on a disk whose log is missing or damaged, as an operator might who does
// not know. Its repair is switched off, so it must be refused.
func (p *machine) startDamaged(image *vfs.MemFS, why string) {
	var id struct{ Removed bool }
	if readJSON(image, dataDir+"/node.json", &id) && id.Removed {
		return // it sets that log aside and joins anew
	}
	if n, h, err := p.startGhost(image, func(c *node.Config) { c.NoRepair = true }); err == nil {
		p.sim.fail("refuse", "n%d starts on a disk that lost durable data (%s)", p.index, why)
		n.Close(canceled())
		h.PowerOff()
	}
}

// forgottenMax is how long a node runs that lost its disk and its list of members.
const forgottenMax = time.Second

// startForgotten starts a node on an empty disk without the list of members. It must not form a
// cluster of its own.
func (p *machine) startForgotten() {
	w := p.sim
	w.logEvent("n%d: the list of members is also lost", p.index)
	n, h, err := p.startGhost(vfs.NewCrashableMem(), func(c *node.Config) { c.Join = nil })
	if err != nil {
		return
	}
	sleep(w.ctx, forgottenMax)
	w.checkCluster(p, n.Cluster())
	n.Close(canceled())
	h.PowerOff()
}

// startGhost starts a node that must take no part in the cluster.
func (p *machine) startGhost(image *vfs.MemFS, change func(*node.Config)) (*node.Node, *memnet.Host, error) {
	w := p.sim
	d := newDisk(image, source(w.plan.Seed, "ghost"))
	d.onSync, d.onBadWrite = func(walRecord) {}, func(error) {}
	h := w.net.Host(host(p.index))
	config := w.config(p, d, h)
	if change != nil {
		change(&config)
	}
	program := p.program()
	if program == olderService {
		program = service
	}
	n, err := node.Start(program, config)
	if err != nil {
		h.PowerOff()
	}
	return n, h, err
}

// recordPosition is the position of a record in the log.
type recordPosition struct {
	path          string
	offset, bytes int64
	batch         uint64
	// entry is that of the record; zero for another kind of record.
	entry position
}

// flipLogBit flips a bit of a log on a disk. It chooses the record of an entry that the node needs, because no snapshot
// covers it. Another batch follows it, because damage to the last batch looks like a torn tail. It returns the
// position, or "" if there is no such record.
func flipLogBit(fs vfs.FS, j *journal, dice *rand.Rand) (string, error) {
	all, err := recordPositions(fs)
	if err != nil || len(all) == 0 {
		return "", err
	}
	covered, err := snapshotIndex(fs)
	if err != nil {
		return "", err
	}
	newest := make(map[position]recordPosition) // an entry may have been truncated and stored again
	for _, s := range all {
		newest[s.entry] = s
	}
	last := all[len(all)-1].batch
	spots := slices.DeleteFunc(all, func(s recordPosition) bool {
		held, found, _ := j.at(s.entry.index)
		return s.batch == last || s.entry.index <= covered || !found || held.term != s.entry.term || newest[s.entry] != s
	})
	if len(spots) == 0 {
		return "", nil
	}
	s := spots[dice.IntN(len(spots))]
	at, bit := s.offset+dice.Int64N(s.bytes), dice.IntN(8)
	return fmt.Sprintf("%s at %d", s.path, at), flipBit(fs, s.path, at, bit)
}

// recordPositions returns the records of a log in order.
func recordPositions(fs vfs.FS) (spots []recordPosition, err error) {
	names, err := fs.List(logDir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") })
	slices.Sort(names)
	for _, name := range names {
		path := logDir + "/" + name
		data, err := readAll(fs, path)
		if err != nil {
			return nil, err
		}
		for offset := segmentHeaderBytes; offset+recordBytes <= len(data); {
			b := data[offset:]
			size := recordBytes + (int(binary.LittleEndian.Uint32(b[8:]))+7)&^7
			batch := binary.LittleEndian.Uint64(b[24:])
			if b[16] < recordEntry || b[16] > recordKindMax || size > len(b) {
				break
			}
			if n := len(spots); n > 0 && batch != spots[n-1].batch && batch != spots[n-1].batch+1 {
				break // from an earlier use of the file
			}
			spot := recordPosition{path: path, offset: int64(offset), bytes: int64(size), batch: batch}
			if b[16] == recordEntry {
				spot.entry = position{binary.LittleEndian.Uint64(b[32:]), binary.LittleEndian.Uint64(b[40:])}
			}
			spots = append(spots, spot)
			offset += size
		}
	}
	return spots, nil
}

func readAll(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(file)
	return data, errors.Join(err, file.Close())
}
