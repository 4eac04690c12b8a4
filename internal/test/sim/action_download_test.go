package sim_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

// A job reads one backup after the other over HTTP, and stores them slowly.
var _ = register(feature{
	name: "backup-download", class: classAction,
	inject: func(a *actor, f fault, target *machine) {
		for end, again := a.now()+f.For, true; again; again = a.think(time.Second) && a.now() < end {
			floor := a.replySeen(0)
			if data, err := download(a, target, end); err == nil {
				a.activate()
				stateOf[downloadedBackups](a.simulation).Store(a.name, downloadedBackup{data, floor})
			}
		}
	},
})

// download reads a backup from a machine, at 256 KiB/s until a certain time.
func download(a *actor, from *machine, slowUntil time.Duration) (*bytes.Buffer, error) {
	ctx, cancel := context.WithTimeout(a.ctx, slowUntil-a.now()+time.Minute)
	defer cancel()
	response, err := a.program().request(ctx, from.index, http.MethodGet, "/v1/backup", nil, "")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	data := new(bytes.Buffer)
	for err == nil {
		if a.now() < slowUntil {
			a.wait(time.Second)
		}
		_, err = io.CopyN(data, response.Body, 256<<10)
	}
	if err != io.EOF {
		return nil, err
	}
	return data, nil
}
