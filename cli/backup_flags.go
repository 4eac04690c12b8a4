package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/notation"
)

// backupFlags is the flags of a node for scheduled backups.
type backupFlags struct {
	to         string
	every      time.Duration
	keep       lifetime
	replaces   []string
	encryption process.Encryption
}

func (f *backupFlags) addTo(cmd *cobra.Command) {
	f.keep = 7 * day
	flags := cmd.Flags()
	settings.PathVar(flags, &f.to, "backup-to", "directory or s3://BUCKET/PREFIX for regular backups")
	flags.DurationVar(&f.every, "backup-every", time.Hour, "interval between regular backups")
	flags.Var(&f.keep, "backup-keep", "retention period for point-in-time restore")
	flags.StringSliceVar(&f.replaces, "backup-replaces", nil, "ids of stopped clusters from which this cluster takes over --backup-to")
	flags.StringVar(&f.encryption.Method, "backup-sse", "", "server-side encryption to request from S3: AES256, aws:kms or aws:kms:dsse")
	flags.StringVar(&f.encryption.KMSKeyID, "backup-sse-kms-key-id", "", "id, alias or ARN of the KMS key for --backup-sse, which then defaults to aws:kms")
}

// schedule returns the schedule that the flags describe. Without --backup-to, it has no Store.
func (f *backupFlags) schedule(p *program, log *slog.Logger) (backup.Schedule, error) {
	if f.encryption != (process.Encryption{}) && !strings.HasPrefix(f.to, process.S3Scheme) {
		return backup.Schedule{}, failure.Usage("--backup-sse and --backup-sse-kms-key-id need --backup-to s3://BUCKET/PREFIX: only S3 encrypts backups")
	}
	if f.to == "" {
		return backup.Schedule{}, nil
	}
	if f.every < time.Second {
		return backup.Schedule{}, failure.Usage("--backup-every is %v: must be at least 1s", f.every)
	}
	store, err := p.OpenStore(f.to, f.encryption)
	if err != nil {
		return backup.Schedule{}, failure.Usage("--backup-to: %v", err)
	}
	schedule := backup.Schedule{Store: store, Every: f.every, Keep: cmp.Or(time.Duration(f.keep), time.Nanosecond), Replaces: f.replaces, Log: log}
	if _, err := backup.NewScheduler(schedule); err != nil {
		return backup.Schedule{}, failure.Usage("--backup-replaces: %v", err)
	}
	return schedule, nil
}

// day is a unit that package time does not have.
const day = 24 * lifetime(time.Hour)

// lifetime is a duration flag that can be in days, such as 7d.
type lifetime time.Duration

// String implements pflag.Value.
func (l *lifetime) String() string {
	if *l%day == 0 {
		return strconv.Itoa(int(*l/day)) + "d"
	}
	return time.Duration(*l).String()
}

// Set implements pflag.Value.
func (l *lifetime) Set(text string) error {
	d, err := notation.Duration(text)
	if err != nil || d < 0 {
		return errors.New("must be a duration such as 7d or 12h")
	}
	*l = lifetime(d)
	return nil
}

// Type implements pflag.Value.
func (l *lifetime) Type() string { return "duration" }

// ParsesItself keeps package notation from reading the text first.
func (*lifetime) ParsesItself() {}

// The help of the flags --until and --history.
const (
	untilHelp   = "restore the state before this log entry or time"
	historyHelp = "id of the cluster to restore, from backup list (default: the cluster that was live)"
)

// moment is a flag that names a log entry or a time. The zero value is none.
type moment backup.Point

// String implements pflag.Value.
func (m *moment) String() string { return backup.Point(*m).String() }

// Set implements pflag.Value.
func (m *moment) Set(text string) (err error) {
	*m = moment{History: m.History}
	if m.Index, err = notation.Uint(text); err == nil && m.Index > 0 {
		return nil
	}
	m.Time, err = notation.Time(text)
	if errors.Is(err, notation.ErrNoZone) {
		return fmt.Errorf("the time %w", err)
	}
	if err != nil {
		return errors.New("must be the number of a log entry, or a time such as 2026-12-21T14:03:52Z")
	}
	return nil
}

// Type implements pflag.Value.
func (m *moment) Type() string { return "entry|time" }
