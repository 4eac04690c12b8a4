package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
)

// Reader is a backup and the archived log after it, as node.Restore reads them. It must be closed.
type Reader struct {
	pipe    *io.PipeReader
	ctx     context.Context
	cancel  context.CancelFunc
	done    chan struct{} // closed when the writer of the pipe has ended
	name    string
	size    int64
	warning string
}

// Read implements io.Reader. It fails at the end if the log does not reach the point.
func (r *Reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil { // a store may ignore the context, as a directory does
		return 0, err
	}
	return r.pipe.Read(p)
}

// Close implements io.Closer.
func (r *Reader) Close() error {
	r.cancel()
	err := r.pipe.Close()
	<-r.done
	return err
}

// Name returns the location and the name of the backup.
func (r *Reader) Name() string { return r.name }

// Size returns the number of bytes in the backup, without the log.
func (r *Reader) Size() int64 { return r.size }

// Warning says why the state may have wrong rows, and is usually empty. node.Restore and its relatives log it.
func (r *Reader) Warning() string { return r.warning }

// OpenAt opens the state of a service at a point, for node.Restore, node.Config.Restore or node.ExportRows. It
// changes nothing in the store. The Reader gives exactly that state, or an error that says what is missing.
// It begins with an earlier backup if the newest one before the point is in History.Suspect. If that backup is suspect too,
// the Reader has a Warning.
func OpenAt(ctx context.Context, store Store, service string, at Point) (*Reader, error) {
	plan, err := planRestore(ctx, store, service, at)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	file, err := store.Get(ctx, plan.backup.name.String())
	if err != nil {
		cancel()
		return nil, fmt.Errorf("%s: %s: %w", store, plan.backup.name, err)
	}
	pipe, w := io.Pipe()
	name := strings.TrimSuffix(store.String(), "/") + "/" + plan.backup.name.String()
	r := &Reader{pipe: pipe, ctx: ctx, cancel: cancel, done: make(chan struct{}), name: name, size: plan.backup.size, warning: plan.warning}
	go func() {
		defer close(r.done)
		buffer := bufio.NewWriterSize(w, 64<<10)
		_, err := io.Copy(buffer, file)
		if err = errors.Join(err, file.Close()); err == nil {
			err = plan.writeLog(ctx, store, buffer)
		}
		// Also after an error in the log: the backup before it is complete, and must not be blamed.
		if err = errors.Join(err, buffer.Flush()); err != nil {
			err = fmt.Errorf("%s: %w", store, err)
		}
		w.CloseWithError(err)
	}()
	return r, nil
}

// restorePlan is the files from which a point is restored.
type restorePlan struct {
	at     Point
	backup storedBackup
	log    span
	// history has all segments, also those that log does not need unless a file is damaged.
	history *history
	clocks  wallClocks
	// agreedFrom is the result of firstAgreed.
	agreedFrom uint64
	// short is the error if no entry in the log reaches the point; nil if the point is the end of the log then.
	short error
	// warning is the result of Reader.Warning.
	warning string
	// option is the flag that a user needs beside --until to stay in the history; empty if it is the only one.
	option string
}

func planRestore(ctx context.Context, store Store, service string, at Point) (*restorePlan, error) {
	if at.Index > 0 && !at.Time.IsZero() {
		return nil, errors.New("a restore point must have an index or a time, not both")
	}
	c, err := readCatalog(ctx, store, service)
	if err != nil {
		return nil, err
	}
	if len(c.damaged) > 0 && len(c.histories) > 1 && at.History == "" {
		return nil, fmt.Errorf("%w; choose a cluster with --history (serve --restore-history, Point.History):%s", c.damaged[0], describeAll(c.histories))
	}
	plan, err := c.plan(ctx, at)
	if missing := c.checkMissing(time.Time{}, 1); missing != nil && errors.Is(err, ErrNoBackups) {
		return nil, missing // the cluster must not start empty
	}
	for _, h := range c.histories {
		if errors.Is(err, ErrNoBackups) && h.record != nil && h.record.Verified != "" {
			err = fmt.Errorf("the backup %.200q is gone, although its record remains: put it back, and check the lifecycle rules of the location; "+
				"to start without data, move %s away", h.record.Verified, recordName(service, h.cluster))
		}
	}
	// A backup that cannot be read may be the right one, and of another history.
	for _, u := range slices.Backward(c.unreadable) {
		tooOld := plan != nil && u.name.made.Before(plan.backup.name.made)
		tooNew := plan != nil && at.reachedBy(u.name.index, u.name.made)
		switch {
		case tooOld || tooNew || errors.Is(err, ErrAmbiguous):
		case isDamage(u.err):
			return nil, fmt.Errorf("%w; if it is damaged, move it away: the backup before it and the log give the same state", u.err)
		default:
			return nil, u.err
		}
	}
	if err == nil && at.Time.IsZero() {
		err = plan.short // only the times of entries are unknown until they are read
	}
	return plan, err
}

// plan returns the newest backup before a point and the log after it.
func (c *catalog) plan(ctx context.Context, at Point) (*restorePlan, error) {
	h, err := c.choose(at)
	if err != nil {
		return nil, err
	}
	if len(h.backups) == 0 {
		return nil, fmt.Errorf("cluster %s was live then, and has no backup; choose another cluster with --history", h.cluster)
	}
	var clocks wallClocks
	if !at.Time.IsZero() {
		clocks = h.readClocks(ctx, c.store)
	}
	base, ok := h.backupBefore(at, clocks)
	if !ok {
		oldest := h.backups[0]
		return nil, fmt.Errorf("there is no backup from before %s: the oldest one is of entry %d, written at %s, in cluster %s", at, oldest.Index, formatTime(oldest.written(clocks)), h.cluster)
	}
	sound, warning, err := h.avoidSuspect(ctx, c.store, base)
	if err != nil {
		return nil, err
	}
	p := &restorePlan{at: at, backup: sound, log: h.spanAfter(sound), history: h, clocks: clocks, warning: warning}
	p.agreedFrom = p.firstAgreed()
	if len(c.histories) > 1 {
		p.option = " --history " + h.cluster
	}
	complete, now := h.completeUntil(base, p.log), time.Now()
	// Clocks that were ahead must not vouch for the past. A point in the future shows that this machine's clock is no judge.
	misdated := !at.Time.After(now) && complete.Sub(now) > clockLeadMax
	switch {
	case at.Index > 0 && at.Index <= p.log.last+1:
	case !at.Time.IsZero() && !at.Time.After(complete) && !misdated:
	case p.log.resumes > 0:
		p.short = p.missing(p.log.resumes - 1)
	case at.Index > 0:
		p.short = p.missing(at.Index - 1)
	case !at.Time.IsZero() && misdated:
		p.short = fmt.Errorf("the log ends with entry %d and may lack writes before %s, because the clocks of the cluster were ahead of this machine's, at %s: "+
			"if the cluster runs, correct its clocks and wait a minute; otherwise use --until %d%s for the state after that entry", p.log.last, at, formatTime(complete), p.log.last+1, p.option)
	case !at.Time.IsZero():
		p.short = fmt.Errorf("the log ends with entry %d, and has nothing at or after %s: if the cluster runs, wait a minute; otherwise use --until %d%s for the state after that entry",
			p.log.last, at, p.log.last+1, p.option)
	}
	return p, nil
}

// backupBefore returns the newest backup that has no write at or after a point.
func (h *history) backupBefore(at Point, clocks wallClocks) (storedBackup, bool) {
	for _, b := range slices.Backward(h.backups) {
		if !at.reachedBy(b.Index, b.lastWrite(clocks)) {
			return b, true
		}
	}
	return storedBackup{}, false
}

// missing returns the error for a gap from the end of the log up to an entry.
func (p *restorePlan) missing(last uint64) error {
	return fmt.Errorf("the log entries %d to %d are missing: to restore up to the gap, use --until %[1]d%[3]s", p.log.last+1, last, p.option)
}

// writeLog writes the entries between the backup and the point.
func (p *restorePlan) writeLog(ctx context.Context, store Store, to io.Writer) error {
	log := replay{store: store, last: p.backup.Index, revision: p.backup.Revision, segments: p.history.segments}
	last := p.datedBackup()
	var encoded []byte
	var stopErr error
	for _, segment := range p.log.segments {
		if p.at.Index > 0 && log.last+1 >= p.at.Index {
			return nil
		}
		more, err := log.read(ctx, segment, func(e entry.Archived, written logtime.State) bool {
			next := last
			if written.Time != 0 {
				next = p.after(last, e.Index, written)
			}
			if p.at.reachedBy(e.Index, p.clocks.date(written)) {
				stopErr = p.checkCut(last, next)
				return false
			}
			last = next
			encoded = e.Append(encoded[:0])
			_, stopErr = to.Write(encoded)
			return stopErr == nil && e.Index+1 != p.at.Index // the next entry may be damaged
		})
		if isDamage(err) {
			return fmt.Errorf("%w; to restore the state before it, use --until %d%s", err, log.last+1, p.option)
		}
		if err != nil || !more {
			return errors.Join(err, stopErr)
		}
	}
	return cmp.Or(p.short, p.checkCut(last, datedEntry{}))
}
