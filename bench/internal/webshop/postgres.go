package webshop

import (
	"context"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
)

// This file has the application on PostgreSQL. Each request is one prepared statement in one round trip to the primary: pgx prepares
// a statement once for each connection, and uses the binary format. Of Quorate, it uses only the error codes and their statuses.

const bodyBytesMax = 1 << 20

// Postgres is an instance of the application on PostgreSQL.
type Postgres struct{ pool *pgxpool.Pool }

// OpenPostgres returns an instance. The parameter pool_max_conns of the URL has the size of its pool.
func OpenPostgres(ctx context.Context, url string) (Postgres, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return Postgres{}, err
	}
	// Each statement has one good plan, so it is planned once. The data is in memory, where an index scan costs no seeks.
	config.ConnConfig.RuntimeParams["plan_cache_mode"] = "force_generic_plan"
	config.ConnConfig.RuntimeParams["random_page_cost"] = "1"
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return Postgres{pool}, err
}

// Close closes the connections.
func (p Postgres) Close() { p.pool.Close() }

// Routes returns the application.
func (p Postgres) Routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /products/{id}", route(p.show))
	mux.Handle("GET /orders", route(p.list))
	mux.Handle("GET /spent", route(p.spent))
	mux.Handle("POST /orders", route(p.place))
	return http.MaxBytesHandler(mux, bodyBytesMax)
}

// route returns a handler that sends the result or the error of a function.
func route[R any](serve func(*http.Request) (R, error)) http.HandlerFunc {
	type reply struct {
		Value R `json:"value"`
	}
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := serve(r)
		if err != nil {
			send(w, httpapi.StatusOf(err), map[string]string{"error": err.Error(), "code": string(quorate.CodeOf(err))})
			return
		}
		send(w, http.StatusOK, &reply{result})
	}
}

func send(w http.ResponseWriter, status int, reply any) {
	body, err := json.Marshal(reply)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client is gone
}

func invalid(err error) error { return quorate.Errorf(quorate.CodeInvalid, "%w", err) }

func (p Postgres) show(r *http.Request) (product Product, err error) {
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
	if err != nil {
		return Product{}, invalid(err)
	}
	row := p.pool.QueryRow(r.Context(), "select name, description, cents, stock from products where id = $1", id)
	err = row.Scan(&product.Name, &product.Description, &product.Cents, &product.Stock)
	if errors.Is(err, pgx.ErrNoRows) {
		return Product{}, errNoProduct(id)
	}
	return product, err
}

// listedOrder is an Order whose lines go from the database to the reply without being decoded.
type listedOrder struct {
	Customer string         `json:"customer"`
	Address  string         `json:"address"`
	Placed   time.Time      `json:"placed"`
	Cents    int64          `json:"cents"`
	Lines    jsontext.Value `json:"lines"`
}

// page has the JSON of a quorate.Page.
type page struct {
	Keys []int64       `json:"keys"`
	Rows []listedOrder `json:"rows"`
	Next string        `json:"next"`
	More bool          `json:"more"`
}

// selectPage reads one more row than a page has, to see whether another page follows.
var selectPage = fmt.Sprint(
	"select number, address, placed, cents, lines from orders where customer = $1 and number < $2 order by number desc limit ", PageRows+1)

func (p Postgres) list(r *http.Request) (page, error) {
	customer, err := login(r)
	if err != nil {
		return page{}, err
	}
	before := int64(math.MaxInt64)
	if after := r.URL.Query().Get("after"); after != "" {
		if before, err = strconv.ParseInt(after, 10, 64); err != nil {
			return page{}, invalid(err)
		}
	}
	rows, err := p.pool.Query(r.Context(), selectPage, customer, before)
	if err != nil {
		return page{}, err
	}
	result := page{Keys: make([]int64, 0, PageRows), Rows: make([]listedOrder, 0, PageRows)}
	var number int64
	order := listedOrder{Customer: customer}
	_, err = pgx.ForEachRow(rows, []any{&number, &order.Address, &order.Placed, &order.Cents, (*[]byte)(&order.Lines)}, func() error {
		if len(result.Rows) == PageRows {
			result.Next, result.More = strconv.FormatInt(result.Keys[PageRows-1], 10), true
			return nil
		}
		order.Placed = order.Placed.UTC()
		result.Keys, result.Rows = append(result.Keys, number), append(result.Rows, order)
		return nil
	})
	return result, err
}

// total has the JSON of a quorate.Total.
type total struct {
	Count int64 `json:"count"`
	Sum   int64 `json:"sum"`
}

func (p Postgres) spent(r *http.Request) (t total, err error) {
	customer, err := login(r)
	if err != nil {
		return total{}, err
	}
	err = p.pool.QueryRow(r.Context(), "select count, sum from spent where customer = $1", customer).Scan(&t.Count, &t.Sum)
	if errors.Is(err, pgx.ErrNoRows) {
		return total{}, nil
	}
	return t, err
}

func (p Postgres) place(r *http.Request) (receipt Receipt, err error) {
	customer, err := login(r)
	if err != nil {
		return Receipt{}, err
	}
	var place Place
	if err := json.UnmarshalRead(r.Body, &place, json.RejectUnknownMembers(true)); err != nil {
		return Receipt{}, invalid(err)
	}
	if place.Customer != "" {
		return Receipt{}, invalid(errors.New("the customer comes from the login"))
	}
	if err := place.Validate(); err != nil {
		return Receipt{}, err
	}
	arguments, err := json.Marshal(&place) // a retry may have other spaces, or another order of fields
	if err != nil {
		return Receipt{}, err
	}
	hash := sha256.Sum256(arguments)
	ids, counts := make([]int64, len(place.Items)), make([]int64, len(place.Items))
	for i, item := range place.sortedItems() {
		ids[i], counts[i] = item.Product, item.Count
	}
	row := p.pool.QueryRow(r.Context(), "select * from place($1, $2, $3, $4, $5, $6)",
		customer, r.Header.Get("Idempotency-Key"), hash[:], place.Address, ids, counts)
	err = row.Scan(&receipt.Number, &receipt.Cents)
	const raised = "P0001"
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == raised {
		return Receipt{}, quorate.Errorf(quorate.Code(refusal.Hint), "%s", refusal.Message)
	}
	return receipt, err
}
