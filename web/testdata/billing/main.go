// Command billing is the built-in service, under its own name, with the tables of a job queue that charges its tenants. It is
// for the tests of the dashboard in e2e. With NEXT_RELEASE in its environment, it declares an index and totals that the rows of
// SEED keep from being filled.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/values"
)

type limits struct {
	Running, Queued int
	Burst           int `json:"burst,omitempty"`
}

// price looks like a struct in JSON, but has its own marshaler.
type price struct {
	Cents    int64
	Currency string
}

type plainPrice price

func (p price) MarshalJSON() ([]byte, error) { return json.Marshal(plainPrice(p)) }

func (p *price) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*plainPrice)(p)) }

type tenant struct {
	Credit  int64
	Contact string
	Limits  limits
	Labels  map[string]string
	Domains []string
	Price   price
	Remark  string `json:"remark,omitempty"`
}

type jobID struct {
	Tenant string
	Number int64
}

type job struct {
	State string
	Cents int64
	Tags  []string
	Ended time.Time
}

type ending struct {
	Tenant, State string
	Ended         time.Time
}

// login is read in lower case, so the text of another key names the wrong row.
type login string

func (l *login) UnmarshalText(text []byte) error {
	*l = login(strings.ToLower(string(text)))
	return nil
}

// profile has what a browser's JSON would change, or cannot show.
type profile struct {
	Text   string
	Secret string `json:"-" quorate:"store"`
	Ratio  float64
	Raw    json.RawMessage
	Extra  quorate.Value
}

var (
	profiles = quorate.NewTable[login, profile]("profiles")
	samples  = quorate.NewTable[int64, []float64]("samples")

	tenants = quorate.NewTable[string, tenant]("tenants")
	jobs    = quorate.NewTable[jobID, job]("jobs")
	offers  = quorate.NewTable[int64, uint64]("offers")

	byEnding = quorate.NewIndex(jobs, "by-ending", func(id jobID, j job) (ending, bool) { return ending{id.Tenant, j.State, j.Ended}, true })
	byTag    = quorate.NewMultiIndex(jobs, "by-tag", func(_ jobID, j job) []string { return j.Tags })
	spent    = quorate.NewTotals(jobs, "spent", func(id jobID, j job) (string, int64, bool) { return id.Tenant, j.Cents, true })
)

// seed sets the rows that the tests begin with.
type seed struct{}

func (seed) Apply(tx *quorate.Tx) (bool, error) {
	newYear := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, name := range []string{"acme", "acme-eu", "it's <b> $HOME"} {
		tenants.PutWithExpiry(tx, name, tenant{
			Credit: 1000, Contact: "ann", Limits: limits{Running: 10, Queued: 100}, Labels: map[string]string{"plan": "pro", "region": "eu"},
			Domains: []string{name + ".example"}, Price: price{5, "EUR"},
		}, time.Time{})
		for i := range int64(120) {
			j := job{State: "done", Cents: 10, Tags: []string{"batch"}, Ended: newYear.Add(time.Duration(i) * time.Hour)}
			if i%10 == 0 {
				j.State, j.Tags = "failed", []string{"batch", "retry"}
			}
			jobs.Put(tx, jobID{name, i}, j)
		}
	}
	jobs.Put(tx, jobID{"whale", 1}, job{State: "done", Cents: 1<<53 + 1, Ended: newYear})
	var squatter tenant
	for i := range 1001 { // a row may have 1,000 keys in an index
		squatter.Domains = append(squatter.Domains, fmt.Sprint(i, ".example"))
	}
	tenants.Put(tx, "squatter", squatter)
	offers.PutWithExpiry(tx, math.MinInt64, math.MaxUint64, newYear.AddDate(100, 0, 0))
	profiles.Put(tx, "Ann", profile{Text: "upper"})
	profiles.PutWithExpiry(tx, "ann", profile{Text: "lower", Secret: "s"}, time.Time{})
	profiles.PutWithExpiry(tx, "raw", profile{Raw: []byte(`{"10":1.0,"9":2}`)}, time.Time{})
	extra := values.Map(values.Bytes("10"), values.Int(1), values.Bytes("9"), values.Int(2))
	profiles.PutWithExpiry(tx, "value", profile{Extra: extra}, time.Time{})
	profiles.Put(tx, "zero", profile{Ratio: math.Copysign(0, -1)})
	samples.PutWithExpiry(tx, 1, nil, time.Time{})
	samples.Put(tx, 2, []float64{math.Inf(1)})
	return true, nil
}

type charge struct {
	Tenant string
	Cents  int64
}

func (c charge) Apply(tx *quorate.Tx) (int64, error) {
	t, found := tenants.Get(tx, c.Tenant)
	if !found {
		return 0, fmt.Errorf("there is no tenant %q", c.Tenant)
	}
	t.Credit -= c.Cents
	tenants.Put(tx, c.Tenant, t)
	return t.Credit, nil
}

// postpone returns its argument, which is a duration.
type postpone struct{ By time.Duration }

func (p postpone) Read(*quorate.View) (time.Duration, error) { return p.By, nil }

type purgeJobs struct{}

func (purgeJobs) Apply(tx *quorate.Tx) (deleted int, _ error) {
	for id := range jobs.Keys(tx) {
		jobs.Delete(tx, id)
		deleted++
	}
	return deleted, nil
}

type newSeason struct{}

func (newSeason) Apply(tx *quorate.Tx) (int, error) { return purgeJobs{}.Apply(tx) }

func main() {
	parts := []quorate.Part{
		redis.Service, lease.Service, tenants, jobs, offers, profiles, samples, byEnding, byTag, spent,
		quorate.Write[charge]("CHARGE", "Take cents from the credit of a tenant."), quorate.Write[seed]("SEED", ""),
		quorate.Write[purgeJobs]("PURGE_JOBS", ""), quorate.Write[newSeason]("NEW_SEASON", "Delete all jobs."),
		quorate.Read[postpone]("POSTPONE", ""),
	}
	if os.Getenv("NEXT_RELEASE") != "" {
		parts = append(parts,
			quorate.NewMultiIndex(tenants, "by-domain", func(_ string, t tenant) []string { return t.Domains }),
			quorate.NewTotals(offers, "offered", func(int64, uint64) (string, int64, bool) { return "all", 1, true }))
	}
	options := []cli.Option{cli.Redis(redis.Table())}
	if os.Getenv("BACKLOG") != "" {
		parts = append(parts, reminders, remind, mail, quorate.Write[dun]("DUN", ""))
		options = append(options, cli.Task(deliverMail))
	}
	cli.Main(quorate.Define(redis.Service.Name(), parts...), options...)
}
