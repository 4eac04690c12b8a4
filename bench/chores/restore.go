package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/procs"
)

// The files to which the systems export their rows, in the folder of the plan.
const quorateFile, postgresFile = "orders.jsonl", "orders.tsv"

// rowsMain runs a command of rows, if that is the command line of this process. File 3 gets the peak memory of the process. The
// usage that its parent could ask for would include the parent's own memory at the fork.
func rowsMain() (status int, is bool) {
	if len(os.Args) < 2 || os.Args[1] != "rows" {
		return 0, false
	}
	status = cli.Run(context.Background(), orders.ReleaseService(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	memory, _ := usage.MemoryOf(os.Getpid()) // zero without /proc
	fmt.Fprint(os.NewFile(3, "peak"), memory.Peak)
	return status, true
}

// runRows runs a command of rows in a copy of this program, and returns its peak memory. out may be nil.
func (m *measurement) runRows(ctx context.Context, out io.Writer, command, argument string) (peak int64, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	peakFile, err := os.Create(filepath.Join(m.folder, "peak"))
	if err != nil {
		return 0, err
	}
	defer peakFile.Close()
	leader := m.ours.leader
	cmd := procs.Command(ctx, self, "rows", command, argument, "--addr", leader.Client, "--http-addr", leader.HTTP, "--timeout", "1m")
	cmd.Env, cmd.Stdout, cmd.ExtraFiles = m.ours.release.Env(), out, []*os.File{peakFile}
	if err := runCommand(cmd); err != nil {
		return 0, fmt.Errorf("rows %s: %w", command, err)
	}
	text, err := os.ReadFile(peakFile.Name())
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(text), 10, 64)
}

// export writes the rows of each system to its file, for the restore.
func (m *measurement) export(ctx context.Context) error {
	err := writeFile(filepath.Join(m.folder, quorateFile), func(file *os.File) error {
		_, err := m.runRows(ctx, file, "list", "orders")
		return err
	})
	if err != nil || !m.postgres {
		return err
	}
	return writeFile(filepath.Join(m.folder, postgresFile), func(file *os.File) error {
		psql := m.theirs.Nodes[0].Psql(ctx, "-c", `\copy (select * from orders order by id) to pstdout`)
		psql.Stdout = file
		return runCommand(psql)
	})
}

// writeFile also syncs the file, so that the system does not write it during the next chore.
func writeFile(name string, write func(*os.File) error) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Sync(), file.Close())
}

// restoreQuorate returns the peak memory of the command.
func (m *measurement) restoreQuorate(ctx context.Context) (peak int64, err error) {
	return m.runRows(ctx, nil, "restore", filepath.Join(m.folder, quorateFile))
}

func (m *measurement) restorePostgres(ctx context.Context) error {
	file, err := os.Open(filepath.Join(m.folder, postgresFile))
	if err != nil {
		return err
	}
	defer file.Close()
	psql := m.theirs.Nodes[0].Psql(ctx, "-c", `\copy orders from pstdin`)
	psql.Stdin = file
	return runCommand(psql)
}

// runCommand returns an error that includes the command's complaints.
func runCommand(cmd *exec.Cmd) error {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &complaints)
	}
	return nil
}
