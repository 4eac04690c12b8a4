package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/test/procs"
)

// ErrNoPostgres means that PostgreSQL's server is not installed.
var ErrNoPostgres = errors.New("PostgreSQL's server is missing: install it, or add the directory of initdb to the PATH")

// postgresSettings are those that differ from the defaults. The data fits the buffers, no checkpoint falls into a measurement,
// and a query uses one core, as Quorate's does. A commit waits for two synced copies, as in a cluster of three voters.
var postgresSettings = []string{
	"shared_buffers=1GB",
	"max_wal_size=4GB",
	"checkpoint_timeout=1h",
	"max_parallel_workers_per_gather=0",
	"synchronous_standby_names=ANY 1 (*)",
	"unix_socket_directories=",
}

// Postgres starts a primary of PostgreSQL, which is the first node and the leader, and two standbys. See Node.PostgresURL and
// Node.Psql. PostgreSQL refuses to run as root, so root starts it as the user nobody, who must be able to enter dir.
func Postgres(ctx context.Context, dir string) (*Cluster, error) {
	programs, err := postgresPrograms()
	if err != nil {
		return nil, err
	}
	addrs, err := FreeAddrs(Size)
	if err != nil {
		return nil, err
	}
	c, err := newCluster(dir, Size)
	if err != nil {
		return nil, err
	}
	c.stop = stopPostgres
	c.ready = func(ctx context.Context, n *Node) error {
		_, err := outputOf(n.Psql(ctx, "-c", "select 1"))
		return err
	}
	c.leads = func(_ context.Context, n *Node) bool { return n == c.Nodes[0] }
	for i, n := range c.Nodes {
		n.Client, n.programs = addrs[i], programs
		if err := c.startPostgres(ctx, i); err != nil {
			return nil, errors.Join(fmt.Errorf("start node %d of PostgreSQL: %w", i, err), c.Close())
		}
	}
	if err := poll(ctx, "both standbys follow", c.standbysFollow); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// postgresPrograms returns the directory of PostgreSQL's programs. Debian keeps it out of the PATH.
func postgresPrograms() (string, error) {
	initdb, err := exec.LookPath("initdb")
	if err != nil {
		installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
		if len(installed) == 0 {
			return "", ErrNoPostgres
		}
		initdb = installed[len(installed)-1]
	}
	if initdb, err = filepath.EvalSymlinks(initdb); err != nil {
		return "", fmt.Errorf("find PostgreSQL's programs: %w", err)
	}
	return filepath.Dir(initdb), nil
}

// startPostgres creates the data of node i, and waits until the node serves. A standby copies the running primary.
func (c *Cluster) startPostgres(ctx context.Context, i int) error {
	n := c.Nodes[i]
	host, port, err := net.SplitHostPort(n.Client)
	if err != nil {
		return err
	}
	create := procs.Command(ctx, filepath.Join(n.programs, "initdb"), "-D", n.Dir, "-A", "trust", "-U", "postgres", "--locale=C", "-E", "UTF8")
	if i > 0 {
		create = procs.Command(ctx, filepath.Join(n.programs, "pg_basebackup"), "-D", n.Dir, "-d", c.Nodes[0].PostgresURL(), "-R", "-c", "fast")
	}
	prepare := func(cmd *exec.Cmd) error {
		cmd.Dir = c.dir
		return leaveRoot(cmd, c.dir, n.Dir)
	}
	if err := prepare(create); err != nil {
		return err
	}
	if _, err := outputOf(create); err != nil {
		return err
	}
	args := []string{"-D", n.Dir, "-h", host, "-p", port}
	for _, setting := range postgresSettings {
		args = append(args, "-c", setting)
	}
	n.Process = c.newProcess(i, filepath.Join(n.programs, "postgres"), args...)
	n.Prepare = prepare
	if err := n.Start(); err != nil {
		return err
	}
	return c.Ready(ctx, n)
}

func (c *Cluster) standbysFollow(ctx context.Context) error {
	count, err := outputOf(c.Nodes[0].Psql(ctx, "-At", "-c", "select count(*) from pg_stat_replication where sync_state = 'quorum'"))
	if err == nil && count != fmt.Sprint(Size-1) {
		err = fmt.Errorf("%s standbys follow", count)
	}
	return err
}

// AwaitStandbys waits until the standbys of Postgres have replayed all that the primary has written.
func (c *Cluster) AwaitStandbys(ctx context.Context) error {
	const query = "select count(*) from pg_stat_replication where replay_lsn >= pg_current_wal_flush_lsn()"
	for {
		count, err := outputOf(c.Nodes[0].Psql(ctx, "-At", "-c", query))
		if err != nil || count == fmt.Sprint(Size-1) {
			return err
		}
		if !backoff.Sleep(ctx, 5*pollPause) {
			return fmt.Errorf("wait for the standbys: %w", context.Cause(ctx))
		}
	}
}

// stopPostgres asks for an immediate shutdown. After SIGKILL, the server's other processes would continue for a moment, and its
// shared memory would stay.
func stopPostgres(n *Node) error {
	if n.Signal(syscall.SIGQUIT) == nil {
		_ = n.Wait(stopMax) // Kill reports a process that stays
	}
	return n.Kill()
}

// PostgresURL returns the connection string of a node of Postgres.
func (n *Node) PostgresURL() string {
	return "postgres://postgres@" + n.Client + "/postgres?sslmode=disable"
}

// Psql returns a command that runs psql on a node of Postgres, and that fails at the first error.
func (n *Node) Psql(ctx context.Context, args ...string) *exec.Cmd {
	args = append([]string{"-X", "-v", "ON_ERROR_STOP=1", "-d", n.PostgresURL()}, args...)
	return procs.Command(ctx, filepath.Join(n.programs, "psql"), args...)
}

// outputOf runs a command and returns its trimmed output.
func outputOf(cmd *exec.Cmd) (string, error) {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	printed, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run %s: %w: %s", filepath.Base(cmd.Path), err, complaints.String())
	}
	return strings.TrimSpace(string(printed)), nil
}
