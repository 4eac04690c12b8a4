package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/quorate/quorate/bench/internal/backlog"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/orders"
)

// A sender of PostgreSQL locks some messages, sends them, and then commits their deletion. Unlike the outbox, that keeps no order within a
// key. With a batch, a slow message also holds up the others in it.
const (
	createMessages = "create table mail (id bigserial primary key, customer bigint, status text, cents bigint, placed timestamptz, note text)"
	addMessages    = "insert into mail (customer, status, cents, placed, note) select i % $2, 'paid', i, now(), $3 from generate_series(1, $1::bigint) i"
	takeMessages   = "delete from mail where id = any(array(select id from mail order by id limit $1 for update skip locked)) " +
		"returning customer, status, cents, placed, note"
)

// besidePostgres measures PostgreSQL with one message in each transaction and with a hundred, and compares each with a rate.
func (m *measurement) besidePostgres(ctx context.Context, ours float64) (err error) {
	theirs, err := cluster.Postgres(ctx, m.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, theirs.Close()) }()
	config, err := pgxpool.ParseConfig(theirs.Nodes[0].PostgresURL())
	if err != nil {
		return err
	}
	config.MinConns, config.MaxConns = backlog.Senders, backlog.Senders
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	for _, batch := range []int{1, 100} {
		if err := m.fillPostgres(ctx, pool); err != nil {
			return err
		}
		rate, err := m.drainPostgres(ctx, pool, batch)
		if err != nil {
			return err
		}
		m.to.add(fmt.Sprintf("PostgreSQL delivers messages, %d in a transaction, per second", batch), rate)
		m.to.add(fmt.Sprintf("outbox : PostgreSQL with %d in a transaction", batch), ours/rate)
	}
	return nil
}

func (m *measurement) fillPostgres(ctx context.Context, pool *pgxpool.Pool) error {
	if _, err := pool.Exec(ctx, "drop table if exists mail; "+createMessages); err != nil {
		return err
	}
	if _, err := pool.Exec(ctx, addMessages, m.rows, messageKeys, orders.OrderOf(m.rows).Note); err != nil {
		return err
	}
	_, err := pool.Exec(ctx, "vacuum analyze mail")
	return err
}

// drainPostgres returns the messages per second, until the table is empty or the window has passed.
func (m *measurement) drainPostgres(ctx context.Context, pool *pgxpool.Pool, batch int) (float64, error) {
	var (
		senders   sync.WaitGroup
		delivered atomic.Int64
		errs      = make([]error, backlog.Senders)
	)
	began := time.Now()
	for i := range errs {
		senders.Go(func() {
			for taken := 1; taken > 0 && errs[i] == nil && time.Since(began) < m.window; delivered.Add(int64(taken)) {
				errs[i] = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
					rows, _ := tx.Query(ctx, takeMessages, batch) // CollectRows returns its error
					messages, err := pgx.CollectRows(rows, pgx.RowToStructByPos[orders.Order])
					taken = len(messages)
					return err
				})
			}
		})
	}
	senders.Wait()
	return float64(delivered.Load()) / time.Since(began).Seconds(), errors.Join(errs...)
}
