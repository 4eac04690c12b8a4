package integrity

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The journal is a Record as JSON, inside an object with its CRC-32:
//
//	{"checksum":2745614147,"record":{}}
//
// Fields may be added. A node that loses it finds the same damage again, and takes a state that
// it has received for an unconfirmed copy.

// Kind is a kind of damage. Its value is in the status, and never changes.
type Kind string

// The kinds of damage.
const (
	// Suspected is a log entry that does not fit the state, until a comparison has shown whose fault that is.
	Suspected Kind = "suspected"
	// Contents is a state that differs from that of a majority.
	Contents Kind = "contents"
	// StateFile is a wrong checksum in a file of the state, and LogFile in the log.
	StateFile Kind = "state-file"
	LogFile   Kind = "log-file"
	// SmallFile is any other file. A running node has its content in memory.
	SmallFile Kind = "small-file"
)

// Method is a way to repair damage. Its value is in the status, and never changes.
type Method string

// The methods of repair.
const (
	Refilled  Method = "refilled"  // a snapshot of another member has replaced the state
	Rejoined  Method = "rejoined"  // the node has set its directory aside, and joined as a new member
	Truncated Method = "truncated" // the log was truncated after the damage
	Rewritten Method = "rewritten" // the file was written again
)

// Record is what a node remembers about the integrity of its data.
type Record struct {
	// Verified is the last complete verification of the files, and Verifying the one in progress; may be nil.
	Verified  Period        `json:"verified,omitzero"`
	Verifying *FileProgress `json:"verifying,omitempty"`
	// Compared is the last complete comparison, and Comparing the one in progress; both may be nil. Agreed is the last
	// comparison in which this node had the contents of a majority throughout.
	Compared  *Comparison `json:"compared,omitempty"`
	Comparing *Comparison `json:"comparing,omitempty"`
	Agreed    Period      `json:"agreed,omitzero"`
	// Contested is true if this node has differed from another member while no majority agreed, until it agrees with one.
	// Its state may be the only right one, even if it is outvoted later.
	Contested bool `json:"contested,omitempty"`
	// Disputes has the differences that no majority has decided. Displaced is true if a snapshot has replaced the state with
	// which this node was a party to one of them.
	Disputes  []Difference `json:"disputes,omitempty"`
	Displaced bool         `json:"displaced,omitempty"`
	// Confirmed is the last generation of the state that a whole comparison has proven. Source has sent the generation Received.
	Confirmed uint64           `json:"confirmed,omitempty"`
	Received  uint64           `json:"received,omitempty"`
	Source    transport.NodeID `json:"source,omitempty"`
	// Damage is nil if none is known.
	Damage *Damage `json:"damage,omitempty"`
	// Repairs has the newest repairsKept repairs, the newest last, and RepairCount counts all of them. Replacements has
	// the times of the newest repairsMax repairs that needed another member.
	Repairs      []Repair    `json:"repairs,omitempty"`
	RepairCount  uint64      `json:"repair_count,omitempty"`
	Replacements []time.Time `json:"replacements,omitempty"`
	// Rejoin is set from the decision to join as a new member until the node has joined.
	Rejoin *Rejoin `json:"rejoin,omitempty"`
}

// Period is when some work began and ended.
type Period struct {
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
}

// Damage describes damage to the data of this node.
type Damage struct {
	Kind  Kind   `json:"kind"`
	Cause string `json:"cause"`
	// Table is the table that differs, if one is known.
	Table string `json:"table,omitempty"`
	// SoundAt is a time at which the node did not have this damage yet; zero if none is known.
	Found   time.Time `json:"found"`
	SoundAt time.Time `json:"sound_at,omitzero"`
	// Next says what the node does about it, or what an operator must do.
	Next string `json:"next,omitempty"`
	// Generation is that of the damaged state.
	Generation uint64 `json:"generation,omitempty"`
	// Keys is where a comparison has to look if the damage is Suspected; none if it has to look everywhere. A nil key stands
	// for the hash of all entries. Index is the last entry that did not fit.
	Keys  [][]byte `json:"keys,omitempty"`
	Index uint64   `json:"index,omitempty"`
	// Chosen is the member whose copy an operator has preferred to this state.
	Chosen transport.NodeID `json:"chosen,omitempty"`
}

// Repair describes a repair.
type Repair struct {
	Damage Damage    `json:"damage"`
	Method Method    `json:"method"`
	At     time.Time `json:"at"`
	// Folder has the damaged copy in the data directory; "" if it was not kept.
	Folder string `json:"folder,omitempty"`
}

// Rejoin is the progress of a node that joins its cluster as a new member.
type Rejoin struct {
	Damage Damage `json:"damage"`
	// Addrs is the peer addresses of the other members.
	Addrs []string `json:"addrs"`
	// Aside names the folder for the old data. Moved is true once all of it is there.
	Aside transport.NodeID `json:"aside"`
	Moved bool             `json:"moved,omitempty"`
}

const (
	// repairsKept and textBytesMax keep the status of a member within 24 KiB, also if JSON escapes each byte.
	repairsKept  = 8
	textBytesMax = 400
	// JournalBytesMax bounds the journal: that, a key of 4 KiB, and three lists of differences of 10 KiB.
	JournalBytesMax = 128 << 10
	// progressInterval is how often the progress of long work is saved.
	progressInterval = 30 * time.Second
)

// NewDamage describes damage that was just found.
func (r Record) NewDamage(kind Kind, cause string, now time.Time) Damage {
	d := Damage{Kind: kind, Cause: shorten(cause), Found: now, SoundAt: r.Verified.Began}
	if kind == Contents || kind == Suspected {
		d.SoundAt = r.Agreed.Began
	}
	return d
}

func shorten(text string) string {
	if len(text) > textBytesMax {
		text = text[:textBytesMax] + "…"
	}
	return strings.ToValidUTF8(text, "")
}

// AddRepair records a repair.
func (r *Record) AddRepair(repair Repair) {
	repair.Damage.Next, repair.Damage.Keys = "", nil
	r.Repairs = appendNewest(r.Repairs, repair, repairsKept)
	r.RepairCount++
	if repair.Method == Refilled || repair.Method == Rejoined {
		r.Replacements = appendNewest(r.Replacements, repair.At, repairsMax)
		r.Damage, r.Verifying, r.Contested = nil, nil, false
	}
}

// appendNewest returns a new slice with the newest elements, because records share their slices.
func appendNewest[T any](all []T, one T, most int) []T {
	return append(slices.Clone(all[max(0, len(all)+1-most):]), one)
}

// Journal keeps a Record in memory and in a file.
type Journal struct {
	write func([]byte) error
	log   *slog.Logger
	// saving is held while the file is written, and guards saved.
	saving chan struct{}
	saved  time.Time

	// mu guards record. Nothing that the record points to is changed.
	mu     sync.Mutex
	record Record
}

type journalFile struct {
	Checksum uint32          `json:"checksum"`
	Record   json.RawMessage `json:"record"`
}

// OpenJournal returns a journal, given the result of reading its file. One that cannot be read begins empty.
func OpenJournal(data []byte, err error, write func([]byte) error, log *slog.Logger) *Journal {
	j := &Journal{write: write, log: log, saving: make(chan struct{}, 1), saved: time.Now()}
	if err == nil {
		j.record, err = decodeRecord(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("the record of verifications and repairs cannot be read, and begins empty", "error", err)
	}
	return j
}

func decodeRecord(data []byte) (Record, error) {
	var file journalFile
	if err := json.Unmarshal(data, &file); err != nil {
		return Record{}, err
	}
	if crc32.ChecksumIEEE(file.Record) != file.Checksum {
		return Record{}, errors.New("its checksum does not match")
	}
	var record Record
	if err := json.Unmarshal(file.Record, &record); err != nil {
		return Record{}, err
	}
	return record, nil
}

// Record returns the current record.
func (j *Journal) Record() Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.record
}

// Change changes the record in memory. The function replaces what the record points to, and does not modify it.
func (j *Journal) Change(change func(*Record)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.record)
}

// Save writes the record to its file.
func (j *Journal) Save() error { return j.saveIfOlder(0) }

func (j *Journal) saveIfOlder(age time.Duration) error {
	j.saving <- struct{}{}
	defer func() { <-j.saving }()
	if time.Since(j.saved) < age {
		return nil
	}
	j.saved = time.Now()
	record, err := json.Marshal(j.Record())
	if err != nil {
		return err
	}
	data, err := json.Marshal(journalFile{crc32.ChecksumIEEE(record), record})
	if err != nil {
		return err
	}
	return j.write(append(data, '\n'))
}

// update changes the record, and saves it unless the file is younger than an age. The node works without the file.
func (j *Journal) update(age time.Duration, change func(*Record)) {
	j.Change(change)
	if err := j.saveIfOlder(age); err != nil {
		j.log.Debug("cannot save the record of verifications and repairs", "error", err)
	}
}
