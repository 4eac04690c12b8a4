package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/redisbench"
)

const largeStateHow = "A single node holds values of 1 KiB that do not compress. `redis-benchmark` sends `STRLEN` or `SETRANGE` over 128 connections, in turn " +
	"for one in 200 keys (hot), for all keys with the files in the page cache (cached), and while the files are dropped from it ten times a second (cold). " +
	"The node's own cache follows GOMEMLIMIT."

// strainLargeState compares calls on all keys of a large state with calls on a few of them.
func strainLargeState(ctx context.Context, l *runner) error {
	c, err := l.keep(cluster.QuorateAlone(ctx, l.dir, l.binary))
	if err != nil {
		return err
	}
	if err := l.fillAscending(ctx, c, 0, l.keysLarge); err != nil {
		return err
	}
	for _, command := range [][]string{{"STRLEN", "k:__rand_int__"}, {"SETRANGE", "k:__rand_int__", "0", "__rand_int__"}} {
		for range l.rounds {
			if err := l.compareStates(ctx, c.Nodes[0], command); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareStates runs one round of a command.
func (l *runner) compareStates(ctx context.Context, node *cluster.Node, command []string) error {
	plan := redisbench.Plan{Addr: node.RESP, Clients: 128, Pipeline: 1, Calls: l.keysLarge * 3 / 100, Keys: l.keysLarge / 200, Command: command}
	hot, err := redisbench.Run(ctx, plan)
	if err != nil {
		return err
	}
	plan.Keys = l.keysLarge
	err = eachTable(node, func(file *os.File) error {
		_, err := io.Copy(io.Discard, file)
		return err
	})
	if err != nil {
		return err
	}
	cached, err := redisbench.Run(ctx, plan)
	if err != nil {
		return err
	}
	cold, err := runCold(ctx, node, plan)
	l.out.add(command[0]+": hot", "/s", hot.Rate)
	l.out.add(command[0]+": cached : hot", "×", cached.Rate/hot.Rate)
	l.out.add(command[0]+": cold : hot", "×", cold.Rate/hot.Rate)
	return err
}

// runCold runs a load as if the state were much larger than the page cache.
func runCold(ctx context.Context, node *cluster.Node, plan redisbench.Plan) (redisbench.Result, error) {
	if err := eachTable(node, dropCached); err != nil {
		return redisbench.Result{}, err
	}
	running, stop := context.WithCancel(ctx)
	var dropping errgroup.Group
	dropping.Go(func() (err error) {
		for err == nil && sleep(running, 100*time.Millisecond) == nil {
			err = eachTable(node, dropCached)
		}
		return err
	})
	result, err := redisbench.Run(ctx, plan)
	stop()
	return result, errors.Join(err, dropping.Wait())
}

// eachTable opens each table file of a node's state.
func eachTable(node *cluster.Node, use func(*os.File) error) error {
	return filepath.WalkDir(node.Dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return ignoreNotExist(err)
		}
		file, err := os.Open(path)
		if err != nil {
			return ignoreNotExist(err)
		}
		return errors.Join(use(file), file.Close())
	})
}
