package job

import (
	"io"
	"os"
	"reflect"
	"sync"
	"time"
)

// streams turns the standard streams of a command into files, as os/exec does.
type streams struct {
	files [3]*os.File
	// theirs is the files that were opened for the command, and ours the other ends of the pipes among them.
	theirs, ours []*os.File
	copies       []func()
	copying      sync.WaitGroup
}

// open must be followed by close, also if it fails. Errors of copying reach the command as a closed pipe.
func (s *streams) open(c Command) (err error) {
	if s.files[0], err = s.fileOf(c.Stdin, true); err != nil {
		return err
	}
	if s.files[1], err = s.fileOf(c.Stdout, false); err != nil {
		return err
	}
	if reflect.ValueOf(c.Stderr).Comparable() && c.Stderr == c.Stdout {
		s.files[2] = s.files[1] // keeps the order, and the writer need not be safe for concurrent use
		return nil
	}
	s.files[2], err = s.fileOf(c.Stderr, false)
	return err
}

// fileOf returns the file for an io.Reader, if input is set, or else for an io.Writer.
func (s *streams) fileOf(stream any, input bool) (*os.File, error) {
	switch stream := stream.(type) {
	case *os.File:
		return stream, nil
	case nil:
		null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
		s.theirs = append(s.theirs, null)
		return null, err
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	if input {
		ours, theirs = theirs, ours
	}
	s.ours, s.theirs = append(s.ours, ours), append(s.theirs, theirs)
	s.copies = append(s.copies, func() {
		defer ours.Close()
		if input {
			_, _ = io.Copy(ours, stream.(io.Reader))
		} else {
			_, _ = io.Copy(stream.(io.Writer), ours)
		}
	})
	return theirs, nil
}

// startCopying is called once the command exists, so that a failed start reads no input.
func (s *streams) startCopying() {
	for _, run := range s.copies {
		s.copying.Go(run)
	}
}

// close waits until the output has been copied.
func (s *streams) close() {
	closeAll(s.theirs...)
	defer time.AfterFunc(pipeDelay, func() { closeAll(s.ours...) }).Stop()
	s.copying.Wait()
	closeAll(s.ours...)
}
