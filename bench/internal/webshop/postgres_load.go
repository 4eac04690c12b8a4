package webshop

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/jackc/pgx/v5"
)

//go:embed schema.sql
var schema string

// LoadPostgres creates the tables in an empty database, stores the data, and vacuums. It returns the version of the server.
func LoadPostgres(ctx context.Context, url string, data Data) (version string, err error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	if err := fillPostgres(ctx, conn, data); err != nil {
		return "", fmt.Errorf("fill PostgreSQL's tables: %w", err)
	}
	return conn.PgConn().ParameterStatus("server_version"), nil
}

func fillPostgres(ctx context.Context, conn *pgx.Conn, data Data) error {
	if _, err := conn.Exec(ctx, schema); err != nil {
		return err
	}
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"products"}, []string{"id", "name", "description", "cents", "stock"},
		pgx.CopyFromSlice(int(data.Products()), func(i int) ([]any, error) {
			id := int64(i + 1)
			p := productOf(id)
			return []any{id, p.Name, p.Description, p.Cents, p.Stock}, nil
		}))
	if err != nil {
		return err
	}
	// The sequence numbers the orders as they arrive.
	_, err = conn.CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"customer", "address", "placed", "cents", "lines"},
		pgx.CopyFromSlice(int(data.Orders), func(i int) ([]any, error) {
			o := data.orderOf(int64(i + 1))
			return []any{o.Customer, o.Address, o.Placed, o.Cents, o.Lines}, nil
		}))
	if err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "insert into spent select customer, count(*), sum(cents) from orders group by customer"); err != nil {
		return err
	}
	// Not the keys: with the statistics of an empty table, their lookup would be planned as a scan.
	_, err = conn.Exec(ctx, "vacuum analyze products, orders, spent")
	return err
}
