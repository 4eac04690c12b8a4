package orders

import (
	"context"
	_ "embed"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

//go:embed schema.sql
var schema string

// postgresConns is the size of the pool that the callers share. 64 connections change little on a small machine.
const postgresConns = 32

// Postgres is the Client of PostgreSQL. pgx prepares each statement once for a connection, and uses the binary format.
type Postgres struct{ pool *pgxpool.Pool }

// CreatePostgres creates the tables in an empty database, and returns its client.
func CreatePostgres(ctx context.Context, url string) (Postgres, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return Postgres{}, err
	}
	config.MaxConns = postgresConns
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return Postgres{}, err
	}
	const fill = "insert into %s select generate_series(0, %d - 1), 0;"
	if _, err := pool.Exec(ctx, schema+fmt.Sprintf(fill, "tellers", Tellers)+fmt.Sprintf(fill, "branches", Branches)); err != nil {
		pool.Close()
		return Postgres{}, fmt.Errorf("create PostgreSQL's tables: %w", err)
	}
	return Postgres{pool}, nil
}

// Version returns the version of the server.
func (p Postgres) Version(ctx context.Context) (string, error) {
	return selectOne[string](ctx, p, "show server_version")
}

// Vacuum does what autovacuum would do some time after a load. The planner gets statistics, and a count needs only its index.
func (p Postgres) Vacuum(ctx context.Context) error {
	return p.Exec(ctx, "vacuum analyze")
}

// Exec runs a statement.
func (p Postgres) Exec(ctx context.Context, statement string) error {
	_, err := p.pool.Exec(ctx, statement)
	return err
}

// Close implements Client.
func (p Postgres) Close() error {
	p.pool.Close()
	return nil
}

// selectOne returns the only value of a statement's first row.
func selectOne[T any](ctx context.Context, p Postgres, statement string, arguments ...any) (value T, err error) {
	err = p.pool.QueryRow(ctx, statement, arguments...).Scan(&value)
	return value, err
}

const selectOrders = "select customer, status, cents, placed, note from orders "

func scanOrder(row pgx.Row) (o Order, err error) {
	err = row.Scan(&o.Customer, &o.Status, &o.Cents, &o.Placed, &o.Note)
	o.Placed = o.Placed.UTC()
	return o, err
}

// copyOrders stores orders with COPY, which is PostgreSQL's fastest way.
func copyOrders(ctx context.Context, tx pgx.Tx, table string, load Load) (int64, error) {
	columns := []string{"id", "customer", "status", "cents", "placed", "note"}
	return tx.CopyFrom(ctx, pgx.Identifier{table}, columns, pgx.CopyFromSlice(len(load.Rows), func(i int) ([]any, error) {
		o := load.Rows[i]
		return []any{load.Key(i), o.Customer, o.Status, o.Cents, o.Placed, o.Note}, nil
	}))
}

// Load implements Client.
func (p Postgres) Load(ctx context.Context, command Load) (count int64, err error) {
	err = pgx.BeginFunc(ctx, p.pool, func(tx pgx.Tx) error {
		if count, err = copyOrders(ctx, tx, "orders", command); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "insert into accounts select generate_series($1::bigint, $2::bigint), 0", command.First, command.First+count-1)
		return err
	})
	return count, err
}

// Purge implements Client. PostgreSQL leaves the index entries to a later vacuum.
func (p Postgres) Purge(ctx context.Context, command Purge) (int64, error) {
	result, err := p.pool.Exec(ctx, "delete from orders where id >= $1 and id < $2", command.First, command.End)
	return result.RowsAffected(), err
}

// Pay implements Client.
func (p Postgres) Pay(ctx context.Context, command Pay) (int64, error) {
	return selectOne[int64](ctx, p, "select pay($1, $2, $3, $4)", command.Account, command.Teller, command.Branch, command.Delta)
}

// Show implements Client.
func (p Postgres) Show(ctx context.Context, query Show) (Order, error) {
	return scanOrder(p.pool.QueryRow(ctx, selectOrders+"where id = $1", query.Number))
}

var selectLatest = fmt.Sprint(selectOrders, "where customer = $1 order by placed desc limit ", LatestMax)

// Latest implements Client.
func (p Postgres) Latest(ctx context.Context, query Latest) ([]Order, error) {
	rows, err := p.pool.Query(ctx, selectLatest, query.Customer)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (Order, error) { return scanOrder(row) })
}

// Sum implements Client.
func (p Postgres) Sum(ctx context.Context, _ Sum) (int64, error) {
	return selectOne[int64](ctx, p, "select sum(cents)::bigint from orders")
}

// Search implements Client.
func (p Postgres) Search(ctx context.Context, query Search) (int64, error) {
	return selectOne[int64](ctx, p, "select count(*) from orders where strpos(note, $1) > 0", query.Text)
}

// Count implements Client.
func (p Postgres) Count(ctx context.Context, query Count) (int64, error) {
	return selectOne[int64](ctx, p, "select count(*) from orders where status = $1", query.Status)
}

// Push implements Client.
func (p Postgres) Push(ctx context.Context, command Push) (int64, error) {
	return selectOne[int64](ctx, p, "insert into jobs (payload) values ($1) returning id", command.Payload)
}

// Pop implements Client. It skips the jobs that other callers are taking, as queues on PostgreSQL do.
func (p Postgres) Pop(ctx context.Context, _ Pop) (string, error) {
	const take = "delete from jobs where id = (select id from jobs order by id limit 1 for update skip locked) returning payload"
	payload, err := selectOne[string](ctx, p, take)
	if errors.Is(err, pgx.ErrNoRows) {
		return "", nil
	}
	return payload, err
}

// SaveCart implements Client.
func (p Postgres) SaveCart(ctx context.Context, command SaveCart) (int64, error) {
	const upsert = "insert into carts values ($1, $2) on conflict (id) do update set lines = excluded.lines"
	_, err := p.pool.Exec(ctx, upsert, command.Number, command.Lines)
	return int64(len(command.Lines)), err
}

// Cart implements Client.
func (p Postgres) Cart(ctx context.Context, query Cart) ([]Line, error) {
	return selectOne[[]Line](ctx, p, "select lines from carts where id = $1", query.Number)
}

// Archive implements Client.
func (p Postgres) Archive(ctx context.Context, command Archive) (count int64, err error) {
	err = pgx.BeginFunc(ctx, p.pool, func(tx pgx.Tx) error {
		count, err = copyOrders(ctx, tx, "archive", Load{First: command.First, Rows: command.Rows})
		return err
	})
	return count, err
}

// ArchivedSum implements Client. PostgreSQL has no totals without triggers that its user writes, so it scans.
func (p Postgres) ArchivedSum(ctx context.Context, _ ArchivedSum) (int64, error) {
	return selectOne[int64](ctx, p, "select sum(cents)::bigint from archive")
}

// ArchivedCount implements Client.
func (p Postgres) ArchivedCount(ctx context.Context, query ArchivedCount) (int64, error) {
	return selectOne[int64](ctx, p, "select count(*) from archive where status = $1", query.Status)
}
