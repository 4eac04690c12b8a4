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
var _ = Register(Feature{
	Name: "backup-download", Class: ClassAction,
	Inject: func(a *Actor, f Fault, target *Machine) {
		for end, again := a.Now()+f.For, true; again; again = a.Think(time.Second) && a.Now() < end {
			floor := a.ReplySeen(0)
			if data, err := download(a, target, end); err == nil {
				a.Activate()
				StateOf[DownloadedBackups](a.World).Store(a.Name, DownloadedBackup{Data: data, Floor: floor})
			}
		}
	},
})

// download reads a backup from a machine, at 256 KiB/s until a certain time.
func download(a *Actor, from *Machine, slowUntil time.Duration) (*bytes.Buffer, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, slowUntil-a.Now()+time.Minute)
	defer cancel()
	response, err := a.Program().Request(ctx, from.Index, http.MethodGet, "/v1/backup", nil, "")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	data := new(bytes.Buffer)
	for err == nil {
		if a.Now() < slowUntil {
			a.Wait(time.Second)
		}
		_, err = io.CopyN(data, response.Body, 256<<10)
	}
	if err != io.EOF {
		return nil, err
	}
	return data, nil
}
