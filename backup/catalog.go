package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/backupfile"
	"github.com/quorate/quorate/node"
)

// headerReaders is the number of headers that are read concurrently. A week of hourly backups has 168.
const headerReaders = 16

// catalog is what a location holds for a service.
type catalog struct {
	store   Store
	service string
	// histories is sorted by their starts.
	histories []*history
	// unreadable has the backups whose header cannot be read, the newest last. They belong to no history.
	unreadable []unreadableBackup
	// damaged has the errors of the damaged records. Their histories count as having no record.
	damaged []error
	// missing has the names of the listed files that the store does not find.
	missing []string
	// marked has the names of the files that have a marker. The value is false if only the marker is left.
	marked map[string]bool
	// partial is true if older backups were left out.
	partial bool
}

type unreadableBackup struct {
	name backupName
	err  error
}

// readCatalog lists a location, and reads its records and the headers of its backups.
func readCatalog(ctx context.Context, store Store, service string) (*catalog, error) {
	return new(catalogReader).read(ctx, store, service, math.MaxInt)
}

// catalogReader reads a location again and again, and each header only once.
type catalogReader struct {
	headers map[string]storedBackup // by name
	// missing has the listed files that the store did not find, and when to request each again.
	missing map[string]retry
}

// read is readCatalog, but leaves out all backups before the newest few.
func (r *catalogReader) read(ctx context.Context, store Store, service string, few int) (*catalog, error) {
	// Records first: the files that a record speaks of were stored before it, so the listing has them.
	c := &catalog{store: store, service: service}
	records, damaged, err := readRecords(ctx, store, service)
	if err != nil {
		return nil, err
	}
	c.damaged = damaged
	for cluster, record := range records {
		h := c.history(cluster)
		h.record = record
		h.lineage = record.Lineage
	}
	objects, err := store.List(ctx, service+"-")
	if err != nil {
		return nil, err
	}
	var backups []storedBackup
	for _, object := range r.withoutUnusable(ctx, c, objects) {
		if s, ok := parseSegment(service, object.Name); ok {
			c.history(s.cluster).add(s, object.Size)
		} else if name, ok := parseBackupName(service, object.Name); ok {
			backups = append(backups, storedBackup{name: name, size: object.Size})
		}
	}
	r.addBackups(ctx, c, backups, few)
	for _, h := range c.histories {
		c.complete(ctx, h)
	}
	sorting.Stable(c.histories, func(a, b *history) int {
		return cmp.Or(a.start().Compare(b.start()), cmp.Compare(a.cluster, b.cluster))
	})
	return c, ctx.Err()
}

// readRecords returns the records of a service by their clusters, and the errors of those that are damaged.
func readRecords(ctx context.Context, store Store, service string) (records map[string]*record, damaged []error, err error) {
	objects, err := store.List(ctx, recordPrefix(service))
	if err != nil {
		return nil, nil, err
	}
	copies, err := listFirst(ctx, store, copyPrefix(service))
	if err != nil {
		return nil, nil, err
	}
	records = make(map[string]*record)
	for _, cluster := range recordedClusters(service, objects) {
		var r *record
		if len(copies) == 0 {
			r, _, err = readOriginal(ctx, store, service, cluster)
		} else {
			r, _, err = readNewestRecord(ctx, store, service, cluster)
		}
		switch {
		case err == nil:
			records[cluster] = r
		case isDamage(err):
			damaged = append(damaged, err)
		case !errors.Is(err, fs.ErrNotExist):
			return nil, nil, err
		}
	}
	return records, damaged, nil
}

// history returns the history of a cluster, which it adds if there is none.
func (c *catalog) history(cluster string) *history {
	if h := c.find(cluster); h != nil {
		return h
	}
	h := &history{cluster: cluster}
	c.histories = append(c.histories, h)
	return h
}

// find returns the history of a cluster, or nil.
func (c *catalog) find(cluster string) *history {
	for _, h := range c.histories {
		if h.cluster == cluster {
			return h
		}
	}
	return nil
}

func (h *history) add(s segment, size int64) {
	at := sort.Search(len(h.segments), func(i int) bool { return h.segments[i].first > s.first })
	h.segments = slices.Insert(h.segments, at, s)
	h.archived = max(h.archived, s.last)
	h.bytes += size
}

// addBackups reads the headers of backups, and adds each backup to its history.
func (r *catalogReader) addBackups(ctx context.Context, c *catalog, backups []storedBackup, few int) {
	sorting.Stable(backups, func(a, b storedBackup) int {
		return cmp.Or(a.name.made.Compare(b.name.made), cmp.Compare(a.name.index, b.name.index))
	})
	c.partial = len(backups) > few
	backups = backups[max(0, len(backups)-few):]
	errs := make([]error, len(backups))
	slots := make(chan struct{}, headerReaders)
	var readers sync.WaitGroup
	for i := range backups {
		b := &backups[i]
		if same, ok := r.headers[b.name.String()]; ok && same.size == b.size {
			*b = same
			continue
		}
		slots <- struct{}{}
		readers.Go(func() {
			defer func() { <-slots }()
			errs[i] = read(ctx, c.store, b.name.String(), func(file io.Reader) (err error) {
				if b.BackupInfo, b.lineage, err = node.ReadBackupLineage(file); err != nil {
					return err
				}
				b.clock, _ = backupfile.ReadClock(file) // whoever reads the state reports its damage
				return file.(*sourceReader).err
			})
		})
	}
	readers.Wait()
	r.headers = make(map[string]storedBackup)
	for i, b := range backups {
		switch {
		case errs[i] == nil:
			r.headers[b.name.String()] = b
			h := c.history(b.Cluster)
			h.backups = append(h.backups, b)
			h.lineage = b.lineage
			h.bytes += b.size
		case errors.Is(errs[i], fs.ErrNotExist): // usually it was deleted after the listing
			r.noteMissing(b.name.String())
			c.missing = append(c.missing, b.name.String())
		default:
			c.unreadable = append(c.unreadable, unreadableBackup{b.name, errs[i]})
		}
	}
}

// complete sets the fields of a history that depend on all its files.
func (c *catalog) complete(ctx context.Context, h *history) {
	sorting.Stable(h.backups, func(a, b storedBackup) int { return cmp.Compare(a.Index, b.Index) })
	sorting.Stable(h.segments, func(a, b segment) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last)) })
	hadBackup := len(h.segments) > 0 || h.record != nil && h.record.Verified != ""
	admitted := h.record == nil || h.record.State == Current
	h.established = admitted && (len(h.backups) > 0 || hadBackup && (len(c.unreadable) > 0 || c.partial))
	if h.archived > h.record.checkpoint().Index {
		last := slices.MaxFunc(h.segments, func(a, b segment) int { return cmp.Compare(a.last, b.last) })
		written, _ := lastWrite(ctx, c.store, last, h.segments...) // a restore that needs the segment reports the error
		h.lastWrite = h.measuredClocks().date(written)
	}
}

// isReplaced reports whether any history replaces h.
func (c *catalog) isReplaced(h *history) bool {
	return slices.ContainsFunc(c.histories, func(other *history) bool { return other.replaces(h) })
}

// current returns the established histories that none replaces. In a healthy location there is one.
func (c *catalog) current() []*history {
	return filter(c.histories, func(h *history) bool { return h.established && !c.isReplaced(h) })
}

func filter(histories []*history, keep func(*history) bool) []*history {
	return slices.DeleteFunc(slices.Clone(histories), func(h *history) bool { return !keep(h) })
}
