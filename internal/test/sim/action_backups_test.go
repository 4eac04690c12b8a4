package sim_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/server"
)

// backupFiles is a backup location in memory.
type backupFiles struct {
	byName sync.Map
	// outages counts the faults that make the location fail.
	outages atomic.Int32
	// damaging counts the faults that cut each upload short, and damaged the uploads that they have cut.
	damaging, damaged atomic.Int32
	// locked, once it is set, is called for each refusal to replace or delete a file.
	locked atomic.Pointer[func()]
}

// checkLock returns an error if a file can be neither replaced nor deleted.
func (f *backupFiles) checkLock(name string) error {
	refused := f.locked.Load()
	if _, found := f.byName.Load(name); !found || refused == nil {
		return nil
	}
	(*refused)()
	return backup.ErrLocked
}

// backupStore is the access of one process to backupFiles. It ends when the process loses power.
type backupStore struct {
	files *backupFiles
	ended *atomic.Bool
}

// storeLatency is how long it takes to store a file.
const storeLatency = 50 * time.Millisecond

func (s backupStore) String() string { return "memory" }

func (s backupStore) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	var data bytes.Buffer
	err := write(&data)
	sleep(ctx, storeLatency)
	if err := cmp.Or(err, s.failure(ctx), s.files.checkLock(name)); err != nil {
		return err
	}
	if s.files.damaging.Load() > 0 {
		s.files.damaged.Add(1)
		data.Truncate(data.Len() / 2)
	}
	s.files.byName.Store(name, data.Bytes())
	return nil
}

func (s backupStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	data, found := s.files.byName.Load(name)
	if !found {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data.([]byte))), nil
}

func (s backupStore) List(ctx context.Context, prefix string) (objects []backup.Object, err error) {
	for name, data := range s.files.byName.Range {
		if strings.HasPrefix(name.(string), prefix) {
			objects = append(objects, backup.Object{Name: name.(string), Size: int64(len(data.([]byte)))})
		}
	}
	return objects, s.failure(ctx)
}

func (s backupStore) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(s.failure(ctx), s.files.checkLock(name)); err != nil {
		return err
	}
	s.files.byName.Delete(name)
	return nil
}

func (s backupStore) failure(ctx context.Context) error {
	if s.ended.Load() || s.files.outages.Load() > 0 {
		return net.ErrClosed
	}
	return ctx.Err()
}

// backupLocation returns the operator's access to the backups.
func (w *simulation) backupLocation() backup.Store {
	return backupStore{stateOf[backupFiles](w), new(atomic.Bool)}
}

var _ = register(feature{
	name: "scheduled-backups", class: classAction,
	draw: func(p *plan, r *rand.Rand) any { return pick(r, p.Safety/4, p.Safety/2, time.Hour) },
	configure: func(l *process, config *server.Config) {
		config.Backups = backup.Schedule{Store: l.backupLocation(), Every: settingOf[time.Duration](l.machine.sim.plan, "scheduled-backups")}
	},
	prepare: func(a *actor) {
		a.insist("make the first backup", func() error {
			r, err := backup.OpenAt(a.ctx, a.backupLocation(), service.Name(), backup.Point{})
			if err != nil {
				return err
			}
			a.activate()
			return r.Close()
		})
	},
})

var _ = register(feature{
	name: "locked-store", class: classSetting, needs: "scheduled-backups",
	prepare: func(a *actor) { stateOf[backupFiles](a.simulation).locked.Store(new(a.activate)) },
})

// The outages of a run are shorter than backup.LogRetention, so they excuse no gap.
var _ = register(feature{
	name: "store-outage", class: classFault, needs: "scheduled-backups",
	inject: func(a *actor, f fault, _ *machine) {
		outages := &stateOf[backupFiles](a.simulation).outages
		outages.Add(1)
		defer outages.Add(-1)
		a.activate()
		a.wait(min(f.For, 20*time.Second))
	},
})

// Like an outage, it excuses no gap.
var _ = register(feature{
	name: "damaged-uploads", class: classFault, needs: "scheduled-backups",
	inject: func(a *actor, f fault, _ *machine) {
		files := stateOf[backupFiles](a.simulation)
		before := files.damaged.Load()
		files.damaging.Add(1)
		defer files.damaging.Add(-1)
		a.wait(min(f.For, 20*time.Second))
		if files.damaged.Load() > before {
			a.activate()
		}
	},
})

// backupLocation returns the access of a server to the backups.
func (l *process) backupLocation() backup.Store {
	return backupStore{stateOf[backupFiles](l.machine.sim), &l.ended}
}
