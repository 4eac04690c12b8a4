package memdisk

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// sectorBytes is the unit that a disk writes atomically.
const sectorBytes = 512

// Loss decides which unsynced bytes and names are left after a power failure.
type Loss struct {
	// name decides about a change of a directory, file about everything written to a file, and
	// sector about one sector of a file that file has refused.
	name, file, sector func() bool
}

func never() bool  { return false }
func always() bool { return true }

// Worst loses everything that was not synced.
func Worst() Loss { return Loss{name: never, file: never, sector: never} }

// None loses nothing: the process was killed, but the machine kept running.
func None() Loss { return Loss{name: always, file: always, sector: always} }

// Files loses some names, and everything written to some files.
func Files(rng *rand.Rand) Loss {
	half := func() bool { return rng.IntN(2) == 0 }
	return Loss{name: half, file: half, sector: never}
}

// Sectors loses some names and some sectors.
func Sectors(rng *rand.Rand) Loss {
	percent := 1 + rng.IntN(99)
	some := func() bool { return rng.IntN(100) < percent }
	return Loss{name: some, file: never, sector: some}
}

// content is the content of a file.
type content struct {
	now, synced []byte
	// dropped holds the offsets of the sectors that a failed sync has not written, and that no sync will write.
	dropped map[int]bool
}

// dirState holds the names in a directory.
type dirState struct {
	synced map[string]int
	// changes holds the changes since the last sync.
	changes []operation
}

// image is the disk after some operations.
type image struct {
	files map[int]*content
	dirs  map[string]*dirState
}

// dirNumber is the number of every directory, in place of that of a file.
const dirNumber = -1

// After returns the disk after the first n operations and a power failure.
func (d *Disk) After(n int, loss Loss) (*vfs.MemFS, error) {
	d.mu.Lock()
	operations := slices.Clone(d.operations[:n])
	d.mu.Unlock()
	p := image{files: make(map[int]*content), dirs: map[string]*dirState{".": {synced: map[string]int{}}}}
	for _, o := range operations {
		p.apply(o)
	}
	fs := vfs.NewMem()
	return fs, p.write(fs, ".", loss)
}

// apply applies an operation.
func (p *image) apply(o operation) {
	switch o.kind {
	case opWrite:
		c := p.content(o.file)
		if grow := int(o.offset) + len(o.data) - len(c.now); grow > 0 {
			c.now = append(c.now, make([]byte, grow)...)
		}
		copy(c.now[o.offset:], o.data)
		for i := int(o.offset) / sectorBytes * sectorBytes; i < int(o.offset)+len(o.data); i += sectorBytes {
			delete(c.dropped, i)
		}
	case opSync:
		c := p.content(o.file)
		c.synced = c.bytes(Loss{file: never, sector: always})
	case opFailedSync:
		c := p.content(o.file)
		for i := 0; i < len(c.now); i += sectorBytes {
			c.dropped[i] = true // without effect on a sector that is on the disk
		}
	case opSyncDir:
		f := p.dir(clean(o.path))
		f.synced = f.names(None())
		f.changes = nil
	case opMkdir:
		p.dirs[clean(o.path)] = &dirState{synced: map[string]int{}}
		p.change(o.path, o)
	default:
		p.change(o.path, o)
	}
}

// clean returns a path relative to ".", the only root of the disk.
func clean(name string) string { return path.Clean("./" + path.Join("/", name)[1:]) }

// change records a change of a directory. Renames between directories are not supported.
func (p *image) change(name string, o operation) {
	f := p.dir(path.Dir(clean(name)))
	f.changes = append(f.changes, o)
}

func (p *image) content(file int) *content {
	if p.files[file] == nil {
		p.files[file] = &content{dropped: make(map[int]bool)}
	}
	return p.files[file]
}

func (p *image) dir(name string) *dirState {
	if p.dirs[name] == nil {
		p.dirs[name] = &dirState{synced: map[string]int{}}
	}
	return p.dirs[name]
}

// names returns the names that are left after a loss.
func (f *dirState) names(loss Loss) map[string]int {
	now := maps.Clone(f.synced)
	for _, o := range f.changes {
		if !loss.name() {
			continue
		}
		name := path.Base(clean(o.path))
		switch o.kind {
		case opLink:
			now[name] = o.file
		case opMkdir:
			now[name] = dirNumber
		case opRemove:
			delete(now, name)
		case opRename:
			delete(now, name)
			now[path.Base(clean(o.target))] = o.file
		}
	}
	return now
}

// bytes returns the content that is left after a loss.
func (c *content) bytes(loss Loss) []byte {
	if loss.file() {
		return c.now
	}
	left := slices.Clone(c.synced)
	for i := 0; i < len(c.now); i += sectorBytes {
		end := min(i+sectorBytes, len(c.now))
		if c.dropped[i] || end <= len(c.synced) && slices.Equal(c.now[i:end], c.synced[i:end]) || !loss.sector() {
			continue
		}
		if grow := end - len(left); grow > 0 {
			left = append(left, make([]byte, grow)...)
		}
		copy(left[i:], c.now[i:end])
	}
	return left
}

// write writes a directory to fs.
func (p *image) write(fs vfs.FS, dir string, loss Loss) error {
	found := p.dir(dir).names(loss)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		target := path.Join(dir, name)
		if found[name] == dirNumber {
			if err := errors.Join(fs.MkdirAll(target, 0o755), p.write(fs, target, loss)); err != nil {
				return err
			}
			continue
		}
		if err := put(fs, target, p.content(found[name]).bytes(loss)); err != nil {
			return fmt.Errorf("write %s: %w", target, err)
		}
	}
	return nil
}

// put creates a file.
func put(fs vfs.FS, name string, data []byte) error {
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Clone(data))
	return errors.Join(err, f.Close())
}
