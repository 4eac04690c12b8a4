package job

import (
	"encoding/json"
	"io"
	"os"
	"time"
)

// pipeDelay is how long the streams of a job may stay open after it has ended: a process outside it may have been handed a pipe.
const pipeDelay = time.Second

// send writes a message. An error means that the receiver has exited, which the sender learns from its own pipe.
func send(pipe io.Writer, message any) { _ = json.NewEncoder(pipe).Encode(message) }

func decodeAll[T any](decoder *json.Decoder) <-chan T {
	messages := make(chan T)
	go func() {
		defer close(messages)
		for {
			var message T
			if decoder.Decode(&message) != nil {
				return
			}
			messages <- message
		}
	}()
	return messages
}

// sendDeadline sends the current deadline of a hold to the guard, as a reading of sharedClock.
func sendDeadline(pipe io.Writer, hold Hold) (renewed <-chan struct{}) {
	deadline, renewed := hold.ValidUntil()
	now := sharedClock() // first, so that a pause of this process can only make the deadline earlier
	if hold.Context().Err() == nil {
		send(pipe, now+time.Until(deadline))
	}
	return renewed
}

// closeAll closes files, which may be nil or closed already.
func closeAll(files ...*os.File) {
	for _, file := range files {
		_ = file.Close()
	}
}
