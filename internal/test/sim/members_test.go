package sim_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

// diskState is what one node id has stored durably. A machine that gets an empty disk runs a node
// with another id. What the old one had stored still counts for replies that are on their way.
type diskState struct {
	machine int
	journal *journal
	// votes is guarded by simulation.mu.
	votes votes
	// lost is set when the disk was destroyed, and stopped is when the node stopped; 0 while it runs.
	// They are guarded by simulation.mu.
	lost    bool
	stopped time.Duration
}

func newDiskState(machine int) *diskState {
	return &diskState{machine: machine, journal: newJournal(), votes: make(votes)}
}

// configurationKind is the type of log entries with a configuration.
const configurationKind = 5

// configuration is a log entry that lists the members.
type configuration struct {
	logEntry
	voters, learners []string
}

func (c configuration) has(id string) bool {
	return slices.Contains(c.voters, id) || slices.Contains(c.learners, id)
}

// readConfiguration decodes {Servers: [{Suffrage, ID, Address}]} in MessagePack. Suffrage 0 is a
// voter.
func readConfiguration(r logEntry) (c configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v is no configuration: %v", r, p)
		}
	}()
	value, _ := readMessagePack(r.data)
	c.logEntry = r
	for _, one := range value.(map[string]any)["Servers"].([]any) {
		server := one.(map[string]any)
		if id := server["ID"].(string); server["Suffrage"].(int) == 0 {
			c.voters = append(c.voters, id)
		} else {
			c.learners = append(c.learners, id)
		}
	}
	return c, nil
}

// readMessagePack decodes small numbers, strings, arrays and maps. It panics on anything else.
func readMessagePack(b []byte) (value any, rest []byte) {
	kind := b[0]
	size, b := int(kind), b[1:]
	wide := func(bytes int) {
		size = 0
		for range bytes {
			size, b = size<<8|int(b[0]), b[1:]
		}
	}
	switch {
	case kind < 0x80:
		return size, b
	case kind < 0x90:
		size &= 0xf
		all := make(map[string]any)
		for range size {
			var key, one any
			key, b = readMessagePack(b)
			one, b = readMessagePack(b)
			all[key.(string)] = one
		}
		return all, b
	case kind < 0xa0:
		size &= 0xf
		var all []any
		for range size {
			var one any
			one, b = readMessagePack(b)
			all = append(all, one)
		}
		return all, b
	case kind < 0xc0:
		size &= 0x1f
	case kind == 0xd9:
		wide(1)
	case kind == 0xda:
		wide(2)
	default:
		panic(fmt.Sprintf("byte %#x", kind))
	}
	return string(b[:size]), b[size:]
}

// holders counts the given nodes that have an entry on their disks, or a snapshot that covers it. A
// destroyed disk counts with what it held before.
func (w *simulation) holders(r logEntry, ids []string) (count int) {
	for _, id := range ids {
		w.mu.Lock()
		state := w.disks[id]
		w.mu.Unlock()
		if state == nil {
			continue
		}
		if held, found, covered := state.journal.at(r.index); covered || found && r.same(held) {
			count++
		}
	}
	return count
}

// snapshotCovers reports whether the disk of a running node has a snapshot with an entry. Its journal does
// not show that until there is an entry after the snapshot.
func (w *simulation) snapshotCovers(id string, index uint64) bool {
	for _, p := range w.machines {
		if l := p.running(); l != nil && l.id == id {
			covered, err := snapshotIndex(p.asWritten(l.disk.mem.CrashClone(vfs.CrashCloneCfg{})))
			return err == nil && covered >= index
		}
	}
	return false
}

// onMajority reports whether a majority of the voters of a configuration has an entry on its disks.
func (w *simulation) onMajority(r logEntry, c configuration) bool {
	return w.holders(r, c.voters) > len(c.voters)/2
}

// newestConfiguration returns the last configuration that a majority of its voters has stored, and
// whether there is a newer one.
func (w *simulation) newestConfiguration() (newest configuration, changing bool) {
	w.mu.Lock()
	all := slices.Clone(w.configurations)
	w.mu.Unlock()
	for _, c := range all {
		if c.index > newest.index && w.onMajority(c.logEntry, c) {
			newest = c
		}
	}
	return newest, slices.ContainsFunc(all, func(c configuration) bool { return c.index > newest.index && c.term >= newest.term })
}

// meetConfiguration checks a configuration when the first disk has stored it. A majority must have
// stored the one before it. A new voter must have stored the one with which it joined. If a voter was
// removed, a majority of the others must run.
func (w *simulation) meetConfiguration(d *disk, j *journal, r logEntry) {
	c, err := readConfiguration(r)
	if err != nil {
		w.fail("members", "%v", err)
		return
	}
	w.mu.Lock()
	all := slices.Clone(w.configurations)
	lost := false // a leader that does not know yet that it was deposed writes what has been replaced
	for at := range w.entries {
		lost = lost || at.index == c.index && at.term > c.term
	}
	if !lost {
		w.configurations = append(w.configurations, c)
	}
	w.mu.Unlock()
	w.logEvent("configuration at %d of term %d: voters %v, learners %v", c.index, c.term, c.voters, c.learners)
	var before configuration
	for _, one := range all {
		if held, found, _ := j.at(one.index); one.index < c.index && one.index > before.index && found && one.same(held) {
			before = one
		}
	}
	// raft takes the configuration with the second voter for committed once the first one has stored it
	// (raft.go: appendConfigurationEntry). That is safe: no other node knows of its vote before.
	if before.index > 0 && len(before.voters) != 2 && !w.onMajority(before.logEntry, before) {
		w.fail("members", "there is a configuration at %d, although that at %d is not committed: a majority of %v has not stored it", c.index, before.index, before.voters)
	}
	for _, id := range before.learners {
		joined := slices.IndexFunc(all, func(one configuration) bool { return one.has(id) })
		if slices.Contains(c.voters, id) && w.holders(all[joined].logEntry, []string{id}) == 0 && !w.snapshotCovers(id, all[joined].index) {
			w.fail("members", "%s gets a vote at %d, and has not stored entry %d, with which it joined", id, c.index, all[joined].index)
		}
	}
	if down := w.down(c.voters, d); len(c.voters) < len(before.voters) && down >= (len(c.voters)+1)/2 {
		w.fail("members", "a voter is removed at %d, although %d of the %d others do not run", c.index, down, len(c.voters))
	}
}

// down counts the nodes that stopped so long ago that the leader, which has a given disk, knows it.
func (w *simulation) down(ids []string, leader *disk) (count int) {
	known := 2 * w.plan.ElectionTimeout
	known += leader.recentHang(known) // it may have decided before its disk began to hang
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if state := w.disks[id]; state != nil && state.stopped > 0 && w.now()-state.stopped > known {
			count++
		}
	}
	return count
}

// setStopped notes that a node runs, or does not any more.
func (w *simulation) setStopped(id string, stopped bool) {
	at := w.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.disks[id].stopped = 0; stopped {
		w.disks[id].stopped = max(at, 1)
	}
}

// wasRemoved reports whether a node was a member and is not any more.
func (w *simulation) wasRemoved(id string) bool {
	newest, _ := w.newestConfiguration()
	w.mu.Lock()
	defer w.mu.Unlock()
	return !newest.has(id) && slices.ContainsFunc(w.configurations, func(c configuration) bool { return c.index < newest.index && c.has(id) })
}

// checkMembership checks all committed configurations: a node that was removed never returns or
// leads, and the machines with a vote become fewer only if a person wants it, or if others are about to
// get one. A removal that was answered not_applied never takes effect. It is called after the run.
func (w *simulation) checkMembership() {
	var before configuration
	removed := make(map[string]uint64) // the term of the removal, of nodes that had a vote
	had := make(map[string]bool)       // who had a vote
	most := 0                          // machines with a vote, without those that a person removed
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		if r.kind != configurationKind {
			continue
		}
		c, err := readConfiguration(r)
		if err != nil {
			continue // was reported
		}
		for id := range removed {
			if c.has(id) {
				w.fail("members", "%s was removed, and is a member again at %d", id, index)
			}
		}
		for _, id := range c.voters {
			had[id] = true
		}
		machines := w.machinesOf(c.voters)
		for _, id := range slices.Concat(before.voters, before.learners) {
			if c.has(id) {
				continue
			}
			if had[id] { // one that never heard of its admission may ask again
				removed[id] = c.term
			}
			replaced := w.plan.has("quick-replacement") && w.countEvents(never, "replaced by another member member="+id) > 0
			if mayApply, asked := w.requested[id]; asked && !mayApply && !replaced && w.nodesIn(before, w.machines[w.disks[id].machine]) == 1 {
				w.fail("outcome", "the removal of %s was answered not_applied, and took effect at %d", id, index)
			}
			switch gone := !machines[w.disks[id].machine]; {
			case !gone, !slices.Contains(before.voters, id):
			case w.requested[id]:
				most--
			case len(before.learners) == 0, len(w.machinesOf(slices.Concat(c.voters, c.learners))) < most:
				w.fail("members", "nobody asked to remove the voter %s at %d; %d machines of %d have a vote, and %d members can take its place",
					id, index, len(machines), most, len(before.learners))
			}
		}
		most = max(most, len(machines))
		before = c
	}
	for term, id := range w.leaders {
		if at, gone := removed[id]; gone && term > at {
			w.fail("members", "%s leads in term %d, and was removed in term %d", id, term, at)
		}
	}
}

// machinesOf returns the machines on which some nodes ran.
func (w *simulation) machinesOf(ids []string) map[int]bool {
	machines := make(map[int]bool)
	for _, id := range ids {
		machines[w.disks[id].machine] = true
	}
	return machines
}

// membersMax is how long it may take after the last fault until every node has its place: nodes join
// one after the other, each lost member is replaced, and each learner has to prove that it keeps up.
const membersMax = 30 * time.Second

// checkMembers checks that every node becomes a member, every member is a running node, and that all
// vote that should.
func (w *simulation) checkMembers() {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(20 * time.Millisecond) {
		wrong := w.misplaced()
		if wrong == "" {
			return
		}
		if limit := membersMax + w.slack(); w.now()-began > limit {
			w.fail("progress", "%v after the last fault %s: %q", limit, wrong, w.statuses())
		}
	}
}

// misplaced says what is wrong with the members; "" if nothing is.
func (w *simulation) misplaced() string {
	c, changing := w.newestConfiguration()
	running := make(map[string]bool)
	for _, p := range w.survivors() {
		l := p.running()
		if l == nil {
			p.exclusive(p.start)
			return fmt.Sprintf("n%d is down", p.index)
		}
		if running[l.id] = true; !c.has(l.id) {
			return fmt.Sprintf("n%d (%s) is no member", p.index, l.id)
		}
		if members := l.node.Members(); len(members) != len(c.voters)+len(c.learners) {
			return fmt.Sprintf("n%d knows %d members", p.index, len(members))
		}
	}
	for _, id := range slices.Concat(c.voters, c.learners) {
		if !running[id] {
			return fmt.Sprintf("%s is a member and does not run", id)
		}
	}
	voters, others := len(c.voters), len(c.learners)
	if changing || others > 1 || others == 1 && (voters < 3 || voters%2 == 0) {
		return fmt.Sprintf("there are %d voters and %d other members", voters, others)
	}
	return ""
}

// lockMembers is held while a person changes the members or a disk is lost. No cluster survives the
// loss of a voter right after the removal of another one was decided. It returns false if the faults
// end.
func (w *simulation) lockMembers() bool {
	select {
	case w.changing <- struct{}{}:
		return true
	case <-w.faultsDone.Done():
		return false
	}
}

// tryLockMembers is lockMembers without waiting. It reports whether it has got the lock.
func (w *simulation) tryLockMembers() bool {
	select {
	case w.changing <- struct{}{}:
		return true
	default:
		return false
	}
}

func (w *simulation) unlockMembers() { <-w.changing }

// mayLose reports whether the cluster survives the loss of a node's disk: all that was acknowledged
// must be on the disks of a majority, also if the node is just getting its vote. A damaged disk counts as lost.
func (w *simulation) mayLose(id string) bool {
	c, changing := w.newestConfiguration()
	if c.index == 0 || changing || w.hasSpread() {
		return false
	}
	voters, intact, damaged := len(c.voters), 0, w.damagedMachines()
	if !slices.Contains(c.voters, id) {
		voters++
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, voter := range c.voters {
		if state := w.disks[voter]; state != nil && !state.lost && !damaged.has(state.machine) && voter != id {
			intact++
		}
	}
	return intact > voters/2
}

// isRemoved reports whether a node stopped because it was removed.
func isRemoved(err error) bool {
	return errors.Is(err, node.ErrRemoved) || errors.Is(err, node.ErrRestart)
}

// identityOn returns the node id on a disk. It is empty if the next node there gets a new one.
func identityOn(p *machine) string {
	var file struct {
		Node    string
		Removed bool
	}
	disk := p.currentDisk()
	if p.mayRejoin() {
		disk = p.asWritten(copyOf(disk))
	}
	if !readJSON(disk, dataDir+"/node.json", &file) || file.Removed {
		return ""
	}
	return file.Node
}

// joinAddr returns the name under which Config.Join lists a machine. In plans in which machines
// move, it leads to the machine wherever that is.
func (w *simulation) joinAddr(i int) string {
	if w.plan.Members {
		return fmt.Sprintf("join%d:7302", i)
	}
	return addr(i)
}

// locate returns the network address of the machine that has an address now.
func (w *simulation) locate(address string) string {
	var i int
	if _, err := fmt.Sscanf(address, "join%d:", &i); err == nil {
		return addr(i)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.machines {
		if p.address == address {
			return addr(p.index)
		}
	}
	return strings.Replace(address, "n", "nobody", 1)
}

func TestReadConfiguration(t *testing.T) {
	// {"Servers": [{"Suffrage": 0, "ID": "a", "Address": "a"}, {"Suffrage": 1, "ID": "b", "Address": "b"}]}
	server := func(suffrage, id string) string {
		return "\x83\xa8Suffrage" + suffrage + "\xa2ID\xa1" + id + "\xa7Address\xa1" + id
	}
	c, err := readConfiguration(logEntry{data: []byte("\x81\xa7Servers\x92" + server("\x00", "a") + server("\x01", "b"))})
	if err != nil || !slices.Equal(c.voters, []string{"a"}) || !slices.Equal(c.learners, []string{"b"}) {
		t.Errorf("voters %v, learners %v (%v)", c.voters, c.learners, err)
	}
	if _, err := readConfiguration(logEntry{data: []byte("\x81\xa7Servers")}); err == nil {
		t.Error("half a configuration is read")
	}
}

func TestSimulation_CheckMembership(t *testing.T) {
	for _, tt := range []struct {
		name   string
		voters []string // of one configuration after the other; the others are learners
		wants  string   // who is removed on request; in upper case if the answer was not_applied
		fine   bool
	}{
		{"a standby takes the place of a voter", []string{"abc", "ab", "abd"}, "", true},
		{"a member is removed", []string{"abcd", "abc", "ab"}, "cd", true},
		{"a refused removal takes effect", []string{"abc", "ab"}, "C", false},
		{"a refused removal has no effect", []string{"abc", "abc"}, "C", true},
		{"two voters for one standby", []string{"abcde", "abcd", "abc"}, "", false},
		{"a removed member returns", []string{"abc", "ab", "abc"}, "c", false},
	} {
		w := newSimulation(plan{})
		for i, id := range "abcdef" {
			w.disks[string(id)] = newDiskState(i)
			w.machines = append(w.machines, &machine{index: i})
			if strings.ContainsRune(strings.ToLower(tt.wants), id) {
				w.requested[string(id)] = strings.ContainsRune(tt.wants, id)
			}
		}
		for i, voters := range tt.voters {
			var servers strings.Builder
			for _, id := range voters + "f" {
				suffrage := "\x00"
				if id == 'f' {
					suffrage = "\x01"
				}
				servers.WriteString("\x82\xa8Suffrage" + suffrage + "\xa2ID\xa1" + string(id))
			}
			data := append([]byte("\x81\xa7Servers"), 0x90|byte(len(voters)+1))
			w.committed[uint64(i)] = newRecord(uint64(i), 1, configurationKind, append(data, servers.String()...), nil)
		}
		if w.checkMembership(); (len(w.findings()) == 0) != tt.fine {
			t.Errorf("%s: %v", tt.name, w.findings())
		}
	}
}
