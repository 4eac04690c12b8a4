package action

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// A program reads one backup after the other over HTTP, and stores them slowly.
var _ = feature.Register(feature.Feature{
	Name: "backup-download", Class: feature.ClassAction,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		for end, again := a.Now()+f.For, true; again; again = a.Think(time.Second) && a.Now() < end {
			floor := a.ReplySeen(0)
			if data, err := download(a, target, end); err == nil {
				a.Activate()
				world.StateOf[checker.DownloadedBackups](a.World).Store(a.Name, checker.DownloadedBackup{Data: data, Floor: floor})
			}
		}
	},
})

// download reads a backup from a machine, at 256 KiB/s until a certain time.
func download(a *feature.Actor, from *world.Machine, slowUntil time.Duration) (*bytes.Buffer, error) {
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
