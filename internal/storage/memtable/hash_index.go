package memtable

import "sync/atomic"

// HashIndex maps the hashes of keys to numbers, with open addressing and linear probing. It does
// not hold the keys: a caller compares the keys behind all numbers that have the hash. There are no
// pointers in it, so the garbage collector does not scan it.
//
// One goroutine writes; any number may read at the same time, except during Delete and Clear.
type HashIndex struct {
	// slots has a length that is a power of two, and is never full. A slot holds a hash in its
	// upper half and a number in its lower one; 0 is a free slot. Growing replaces the slots,
	// because readers may still use the old ones.
	slots atomic.Pointer[[]atomic.Uint64]
	count int
}

const (
	// slotsMin is the number of slots of an empty index.
	slotsMin = 64
	// slotsReuseMax is the largest number of slots that Clear clears rather than replaces.
	slotsReuseMax = 16 << 10
	slotBytes     = 8
)

// Init makes the index empty. It must be called before the first use.
func (x *HashIndex) Init() {
	slots := make([]atomic.Uint64, slotsMin)
	x.slots.Store(&slots)
}

// bytes returns the memory that the index uses.
func (x *HashIndex) bytes() int { return len(*x.slots.Load()) * slotBytes }

// Probe visits the numbers that have one hash.
type Probe struct {
	slots []atomic.Uint64
	hash  uint32
	at    uint32 // slot of the number that Next returned
}

// Probe returns a probe for a hash.
func (x *HashIndex) Probe(hash uint32) Probe {
	return Probe{slots: *x.slots.Load(), hash: hash, at: hash - 1}
}

// Next returns the next number, or 0 after the last one. The probe is then at a free slot, where
// Add puts a new number.
func (p *Probe) Next() uint32 {
	for {
		p.at = (p.at + 1) & uint32(len(p.slots)-1)
		slot := p.slots[p.at].Load()
		if slot == 0 || uint32(slot>>32) == p.hash {
			return uint32(slot)
		}
	}
}

// Set replaces the number that Next returned.
func (p *Probe) Set(number uint32) { p.slots[p.at].Store(uint64(p.hash)<<32 | uint64(number)) }

// Add adds a number. Next must have returned 0.
func (x *HashIndex) Add(p *Probe, number uint32) {
	p.Set(number)
	if x.count++; x.count > len(p.slots)/4*3 {
		x.grow(p.slots)
	}
}

// grow doubles the number of slots.
func (x *HashIndex) grow(old []atomic.Uint64) {
	slots := make([]atomic.Uint64, 2*len(old))
	for i := range old {
		slot := old[i].Load()
		if slot == 0 {
			continue
		}
		at := home(slot, slots)
		for slots[at].Load() != 0 {
			at = (at + 1) & uint32(len(slots)-1)
		}
		slots[at].Store(slot)
	}
	x.slots.Store(&slots)
}

// home returns the slot at which the search for a hash begins.
func home(slot uint64, slots []atomic.Uint64) uint32 { return uint32(slot>>32) & uint32(len(slots)-1) }

// Delete deletes the number that Next returned. It moves up the numbers after it that a search
// would miss because of the free slot.
func (x *HashIndex) Delete(p *Probe) {
	x.count--
	slots, mask, free := p.slots, uint32(len(p.slots)-1), p.at
	for at := (free + 1) & mask; ; at = (at + 1) & mask {
		slot := slots[at].Load()
		if slot == 0 {
			break
		}
		// It may move to the free slot unless that is before its home.
		if (at-home(slot, slots))&mask >= (at-free)&mask {
			slots[free].Store(slot)
			free = at
		}
	}
	slots[free].Store(0)
}

// Clear deletes all numbers.
func (x *HashIndex) Clear() {
	x.count = 0
	if slots := *x.slots.Load(); len(slots) <= slotsReuseMax {
		clear(slots)
		return
	}
	x.Init()
}
