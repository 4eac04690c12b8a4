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

	"github.com/quorate/quorate"
)

// undoFile is the undo of a file: a file of changes, to which each run of that file appends. Each line is synced before its change
// is sent, and erased if the change is not made. So only a run that is interrupted leaves lines for changes that were not made.
type undoFile struct {
	// end appends, so that two runs at a time overwrite nothing. within is the same file, for erase.
	end, within *os.File
	// lines counts the lines that are not erased, and size is what this run knows the file to have.
	lines int
	size  int64
}

// UndoMark returns the end of each line in the undo of the file with a digest.
func UndoMark(digest string) string { return `,"undoes":"` + digest + `"}` }

// openUndo creates an undo, or continues that of an earlier run.
func openUndo(path, digest string) (u *undoFile, err error) {
	u = new(undoFile)
	if u.within, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, undoError(err)
	}
	if err = u.resume(digest); err == nil {
		u.end, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	}
	if err != nil {
		return nil, undoError(errors.Join(err, u.within.Close()))
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = dir.Sync(), dir.Close() // Windows cannot sync a directory, and needs not
	}
	return u, nil
}

func undoError(err error) error {
	return quorate.Errorf(quorate.CodeFailed, "write the undo: %w", err)
}

// resume refuses a file with other content, and cuts off a line whose write was interrupted. Its change was never sent.
func (u *undoFile) resume(digest string) error {
	if info, err := u.within.Stat(); err != nil || !info.Mode().IsRegular() {
		return cmp.Or(err, fmt.Errorf("%s is not a regular file", u.within.Name()))
	}
	lines, mark := bufio.NewReader(u.within), []byte(UndoMark(digest)+"\n")
	for whole := int64(0); ; {
		line, err := lines.ReadBytes('\n')
		isBlank, isTorn := len(bytes.TrimSpace(line)) == 0, err == io.EOF && u.lines > 0
		switch {
		case err != nil && err != io.EOF:
			return err
		case !isBlank && !isTorn && !bytes.HasSuffix(line, mark):
			return fmt.Errorf("%s exists, and is not the undo of these lines: name another file", u.within.Name())
		case err == io.EOF:
			u.size = whole
			return u.within.Truncate(whole)
		case !isBlank:
			u.lines++
		}
		whole += int64(len(line))
	}
}

// save appends the undo of each result that has one, and syncs it. It returns where each line is, without its line feed.
func (u *undoFile) save(results []Result) ([]extent, error) {
	var text []byte
	saved := make([]extent, len(results))
	for i, result := range results {
		if result.Verdict.IsStored() {
			saved[i] = extent{int64(len(text)), int64(len(result.Data))}
			text = append(append(text, result.Data...), '\n')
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
func (u *undoFile) erase(at extent) {
	if at.size == 0 {
		return
	}
	if _, err := u.within.WriteAt(bytes.Repeat([]byte{' '}, int(at.size)), at.offset); err == nil { // or it stays, as after a crash
		u.lines--
	}
}

// close returns the path of the undo, or removes it and returns "" if it has no line.
func (u *undoFile) close() (path string) {
	info, err := u.within.Stat()
	isShared := err != nil || info.Size() != u.size // another run has appended to it
	_, _ = u.end.Close(), u.within.Close()          // the lines that matter are synced
	if u.lines == 0 && !isShared {
		_ = os.Remove(u.within.Name()) // an empty file does no harm
		return ""
	}
	return u.within.Name()
}
