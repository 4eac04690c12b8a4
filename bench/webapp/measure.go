package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/bench/internal/webshop"
	"github.com/quorate/quorate/internal/base/backoff"
)

// The systems, as indexes of their figures.
const (
	onQuorate = iota
	onPostgres
	systemCount
)

// retriedEach is the number of orders that each caller places before the loads, for the retries.
const retriedEach = 16

// system is one version of the application, with its callers.
type system struct {
	name      string
	instances *cluster.Cluster
	// pids has the processes of the instances and of their database.
	pids    []int
	callers []*caller
	traffic traffic
}

// measureRun measures the chosen loads on new clusters, and adds their figures to the results.
func measureRun(ctx context.Context, p plan, number int, to *results) (err error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	var database, theirs, ours *cluster.Cluster
	defer func() {
		for _, c := range []*cluster.Cluster{ours, theirs, database} {
			if c != nil {
				err = errors.Join(err, c.Close())
			}
		}
	}()
	// One after the other, because a port that is free for one cluster is not reserved against the next.
	if database, err = cluster.Postgres(ctx, p.Dir); err != nil {
		return err
	}
	url := database.Nodes[0].PostgresURL()
	if theirs, err = cluster.PostgresWebshop(ctx, p.folder, fmt.Sprint(url, "&pool_max_conns=", p.pool)); err != nil {
		return err
	}
	if ours, err = cluster.QuorateWebshop(ctx, p.folder); err != nil {
		return err
	}
	var loading errgroup.Group
	loading.Go(func() error { return webshop.LoadQuorate(ctx, ours.Nodes[0].Client, p.data) })
	loading.Go(func() (err error) {
		if to.Postgres, err = webshop.LoadPostgres(ctx, url, p.data); err != nil {
			return err
		}
		return database.AwaitStandbys(ctx)
	})
	if err := loading.Wait(); err != nil {
		return err
	}
	m := measurement{plan: p, number: number, systems: [systemCount]*system{
		onQuorate:  {name: "Quorate", instances: ours, pids: ours.PIDs()},
		onPostgres: {name: "PostgreSQL", instances: theirs, pids: slices.Concat(theirs.PIDs(), database.PIDs())},
	}}
	return m.measure(ctx, to)
}

// measurement is one run on filled clusters.
type measurement struct {
	plan
	number  int
	systems [systemCount]*system
}

func (m *measurement) measure(ctx context.Context, to *results) error {
	var answers [systemCount][]answer
	for i, s := range m.systems {
		var err error
		if answers[i], err = s.prepare(ctx, m.data); err != nil {
			return fmt.Errorf("on %s: %w", s.name, err)
		}
	}
	if err := compareAnswers(answers[onQuorate], answers[onPostgres]); err != nil {
		return err
	}
	// Compactions and the standbys finish their work meanwhile.
	if !backoff.Sleep(ctx, 2*m.duration) {
		return context.Cause(ctx)
	}
	for _, l := range loadsMatching(m.Only) {
		rounds, err := m.measureLoad(ctx, l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		fmt.Fprintf(os.Stderr, "run %d, %s: %v\n", m.number+1, l.name, rounds)
		to.add(l.name, rounds)
	}
	for _, s := range m.systems {
		if err := s.checkOrders(); err != nil {
			return fmt.Errorf("on %s: %w", s.name, err)
		}
	}
	return nil
}

func (m *measurement) measureLoad(ctx context.Context, l load) ([]round, error) {
	if err := m.switchProfiles(ctx, l.name); err != nil {
		return nil, err
	}
	rounds := make([]round, m.rounds)
	for r := range rounds {
		for turn := range systemCount {
			i := (m.number + r + turn) % systemCount
			var err error
			if rounds[r][i], err = m.systems[i].measure(ctx, l, m.duration); err != nil {
				return nil, fmt.Errorf("on %s: %w", m.systems[i].name, err)
			}
		}
	}
	return rounds, m.switchProfiles(ctx, "")
}

// switchProfiles ends the profiles of all instances. Unless load is empty, it begins the next ones.
func (m *measurement) switchProfiles(ctx context.Context, load string) error {
	if !m.profile {
		return nil
	}
	dir, err := filepath.Abs(filepath.Join(m.Out, "profiles"))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return err
	}
	var group errgroup.Group
	for _, s := range m.systems {
		for i, n := range s.instances.Nodes {
			var file string
			if load != "" {
				name := fmt.Sprintf("webapp %s %s %d %d.pprof", load, s.name, m.number+1, i)
				file = filepath.Join(dir, strings.NewReplacer(" ", "-", ",", "").Replace(name))
			}
			group.Go(func() error { return n.Profile(ctx, file) })
		}
	}
	return group.Wait()
}

// prepare connects the callers, and places the orders for the retries. It returns the answers from before those orders.
func (s *system) prepare(ctx context.Context, data webshop.Data) ([]answer, error) {
	var addrs []string
	for _, n := range s.instances.Nodes {
		addrs = append(addrs, n.Web)
	}
	for i := range callersMax {
		c, err := dial(ctx, addrs, i)
		if err != nil {
			return nil, err
		}
		s.callers = append(s.callers, c)
	}
	answers, err := answersOf(s.callers[0], data)
	if err != nil {
		return nil, err
	}
	s.traffic.data = data
	var group errgroup.Group
	for _, c := range s.callers {
		group.Go(func() error {
			for range retriedEach {
				if _, err := c.succeed(s.traffic.place()); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err = group.Wait()
	s.traffic.retried = s.traffic.placed.Load()
	return answers, err
}

// measure runs a load after a warm-up, in which the instances open their connections to PostgreSQL and prepare their statements.
func (s *system) measure(ctx context.Context, l load, duration time.Duration) (figure, error) {
	call := func(_ context.Context, caller int) error {
		_, err := s.callers[caller].succeed(l.next(&s.traffic))
		return err
	}
	if _, _, err := loop.Repeat(ctx, l.callers, duration/10, call); err != nil {
		return figure{}, err
	}
	before, knownBefore := usage.FamilyCPU(s.pids...)
	latencies, took, err := loop.Repeat(ctx, l.callers, duration, call)
	if err != nil {
		return figure{}, err
	}
	f := figure{Took: took}
	if after, known := usage.FamilyCPU(s.pids...); known && knownBefore {
		f.CPU = after - before
	}
	for _, own := range latencies {
		f.Requests += len(own)
	}
	return f, nil
}

// checkOrders returns an error unless each acknowledged order has taken effect once, and no retry has.
func (s *system) checkOrders() error {
	data := s.traffic.data
	got, err := countOrders(s.callers[0], data)
	if want := data.Orders + interviewOrders + s.traffic.placed.Load(); err == nil && got != want {
		return fmt.Errorf("the totals count %d orders, but %d were acknowledged", got, want)
	}
	return err
}
