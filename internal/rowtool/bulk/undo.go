package bulk

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate"
)

// undoFile is the undo of a file: a file of changes, which a run continues after an interruption. Each line is synced before its
// change is sent, and erased if the change is not made. It ends with a mark of four parts:
//
//	…,"undoes":"DIGEST/ORDINAL/RUN/STEP"}
//
// RUN and STEP are the sizes of the undo when the run began, and before the lines of that transaction. So each line but those of the
// last step of a run is known to be applied. An empty line ends the undo of a finished run, which no run continues: its rows are of
// another time.
type undoFile struct {
	// path is that of the first undo. number counts further ones from 2, and is 0 if there may be none.
	path, digest string
	number       int
	// end appends, so that two runs at a time overwrite nothing. within is the same file, for erase.
	end, within *os.File
	// lines counts the lines that are not erased. began is RUN, and size is what this run knows the file to have.
	lines       int
	began, size int64
	finished    bool
	// tried has the lines that earlier runs have sent, and applied those that an interrupted run is known to have applied.
	tried, applied ordinals
}

// ordinals is a set of Line.Ordinal, with a bit for each.
type ordinals map[int64]uint64

func (s ordinals) add(ordinal int64) { s[ordinal>>6] |= 1 << (ordinal & 63) }

func (s ordinals) has(ordinal int64) bool { return s[ordinal>>6]&(1<<(ordinal&63)) != 0 }

const markMember = `,"undoes":"`

// openUndo creates an undo, or opens the newest one of an earlier run.
func openUndo(path, digest string, numbered bool) (*undoFile, error) {
	u := &undoFile{path: path, digest: digest, tried: make(ordinals), applied: make(ordinals)}
	if numbered {
		exists := func(path string) bool { _, err := os.Lstat(path); return err == nil }
		for u.number = 1; exists(u.pathOf(u.number + 1)); {
			u.number++
		}
	}
	return u, u.open()
}

func (u *undoFile) pathOf(number int) string {
	if number < 2 {
		return u.path
	}
	extension := filepath.Ext(u.path)
	return fmt.Sprintf("%s-%d%s", strings.TrimSuffix(u.path, extension), number, extension)
}

func (u *undoFile) open() (err error) {
	path := u.pathOf(u.number)
	if u.within, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return undoError(err)
	}
	if err = u.resume(); err == nil {
		u.end, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	}
	if err != nil {
		return undoError(errors.Join(err, u.within.Close()))
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = dir.Sync(), dir.Close() // Windows cannot sync a directory, and needs not
	}
	return nil
}

func undoError(err error) error {
	return quorate.Errorf(quorate.CodeFailed, "write the undo: %w", err)
}

// resume refuses a file with other content, and cuts off a line whose write was interrupted. Its change was never sent.
func (u *undoFile) resume() error {
	if info, err := u.within.Stat(); err != nil || !info.Mode().IsRegular() {
		return cmp.Or(err, fmt.Errorf("%s is not a regular file", u.within.Name()))
	}
	u.lines, u.size, u.finished = 0, 0, false
	var pending []int64 // the lines of the step of last
	var last struct{ run, step int64 }
	for lines := bufio.NewReader(u.within); ; {
		line, err := lines.ReadBytes('\n')
		isBlank := len(bytes.TrimSpace(line)) == 0
		if err == io.EOF && (isBlank || u.lines > 0) {
			if u.began = u.size; u.finished {
				clear(u.applied)
			}
			return u.within.Truncate(u.size)
		}
		if err != nil && err != io.EOF {
			return err
		}
		u.size, u.finished = u.size+int64(len(line)), u.lines > 0 && len(line) == 1
		if isBlank {
			continue
		}
		var ordinal, run, step int64
		mark := line[max(0, bytes.LastIndex(line, []byte(markMember))):]
		if _, errMark := fmt.Sscanf(string(mark), markMember+u.digest+`/%d/%d/%d"}`, &ordinal, &run, &step); errMark != nil || err != nil {
			return fmt.Errorf("%s exists, and is not the undo of these lines in this cluster: name another file", u.within.Name())
		}
		if run == last.run && step != last.step {
			for _, ordinal := range pending {
				u.applied.add(ordinal)
			}
		}
		if run != last.run || step != last.step {
			pending, last.run, last.step = pending[:0], run, step
		}
		pending = append(pending, ordinal)
		u.tried.add(ordinal)
		u.lines++
	}
}

// save appends the undo of each planned line that has one, and syncs it. It returns where each line is, without its line feed.
func (u *undoFile) save(lines []Line, results []Result) ([]extent, error) {
	if u.finished && u.number == 0 {
		return nil, undoError(fmt.Errorf("%s is the undo of a finished run, and some lines would be applied again: name another file", u.path))
	}
	if u.finished {
		u.close(false)
		u.number++
		if err := u.open(); err != nil {
			return nil, err
		}
	}
	var text []byte
	saved := make([]extent, len(results))
	for i, result := range results {
		if start := len(text); result.Verdict.IsStored() {
			text = fmt.Appendf(append(text, result.Data...), markMember+`%s/%d/%d/%d"}`+"\n", u.digest, lines[i].Ordinal, u.began, u.size)
			saved[i] = extent{int64(start), int64(len(text) - start - 1)}
		}
	}
	n, err := u.end.Write(text)
	end, errSeek := u.end.Seek(0, io.SeekCurrent)
	if err = cmp.Or(err, errSeek, u.end.Sync()); err != nil {
		if errSeek == nil && n > 0 {
			_ = u.within.Truncate(end - int64(n)) // or the next run cuts off the last line
		}
		return nil, undoError(err)
	}
	u.size += int64(n)
	for i := range saved {
		if saved[i].size > 0 {
			saved[i].offset += end - int64(n)
			u.lines++
		}
	}
	return saved, nil
}

// erase overwrites a line with spaces. Rewriting the file instead could lose the other lines in a crash.
func (u *undoFile) erase(at extent) error {
	if at.size == 0 {
		return nil
	}
	if _, err := u.within.WriteAt(bytes.Repeat([]byte{' '}, int(at.size)), at.offset); err != nil {
		return undoError(err)
	}
	u.lines--
	return nil
}

// close returns the path of the undo, or removes it and returns "" if it has no line. finished says that the run has had no error.
func (u *undoFile) close(finished bool) (path string) {
	if u.within == nil {
		return ""
	}
	info, err := u.within.Stat()
	isShared := err != nil || info.Size() != u.size // another run has appended to it
	if finished && !u.finished && !isShared {
		_, _ = u.end.Write([]byte{'\n'}) // without it, the run counts as interrupted
	}
	_, _ = u.end.Close(), u.within.Close() // the lines that matter are synced
	if u.lines == 0 && !isShared {
		_ = os.Remove(u.within.Name()) // an empty file does no harm
		return ""
	}
	return u.within.Name()
}
