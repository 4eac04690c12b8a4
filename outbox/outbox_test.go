package outbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

type letter struct {
	Number int
	Secret string `json:"-" quorate:"store"`
}

type message = outbox.Message[letter]

var (
	mail    = outbox.New[letter]("mail")
	service = quorate.Define("post", mail)
)

// office is a cluster with a receiver.
type office struct {
	*quoratetest.Cluster
	t       *testing.T
	running sync.WaitGroup
	// mu guards received, which has the messages that were delivered successfully.
	mu       sync.Mutex
	received map[string][]message
}

func newOffice(t *testing.T) *office {
	o := &office{Cluster: quoratetest.NewCluster(t, service, 3), t: t, received: make(map[string][]message)}
	t.Cleanup(o.running.Wait)
	return o
}

// deliver starts the delivery on some nodes. fault decides the result of each attempt.
func (o *office) deliver(nodes []*quoratetest.Node, fault func(context.Context, message) error, options ...outbox.Option) {
	for _, n := range nodes {
		running := n.Node()
		o.running.Go(func() {
			_ = mail.Deliver(o.t.Context(), running, func(ctx context.Context, m message) error { // it ends with the node or the test
				if err := fault(ctx, m); err != nil {
					return err
				}
				o.mu.Lock()
				defer o.mu.Unlock()
				o.received[m.Key] = append(o.received[m.Key], m)
				return nil
			}, options...)
		})
	}
}

func succeed(context.Context, message) error { return nil }

func send(t *testing.T, on quorate.DB, key string, numbers ...int) {
	t.Helper()
	err := on.Update(t.Context(), func(tx *quorate.Tx) error {
		for _, number := range numbers {
			mail.Send(tx, key, letter{number, "secret"})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// want fails the test unless a key has got these numbers, of which one may be repeated directly under the same id.
func (o *office) want(key string, numbers ...int) {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	var got []int
	for _, m := range slices.CompactFunc(slices.Clone(o.received[key]), func(a, b message) bool { return a.ID == b.ID }) {
		if got = append(got, m.Body.Number); m.Body.Secret != "secret" {
			o.t.Errorf("the hidden field of %+v is lost", m)
		}
	}
	if !slices.Equal(got, numbers) {
		o.t.Errorf("%s has got %v, want %v", key, got, numbers)
	}
}

func (o *office) job() node.JobStatus {
	for _, job := range o.Follower().Node().Status(o.t.Context()).Jobs {
		if job.Kind == "outbox" {
			return job
		}
	}
	return node.JobStatus{}
}

func (o *office) metric(name string) (value float64) {
	page := httptest.NewRecorder()
	metrics.Handler(metrics.Config{Node: o.Follower().Node()}).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	_, rest, _ := strings.Cut(page.Body.String(), name+`{kind="outbox",name="mail"} `)
	if _, err := fmt.Sscan(rest, &value); err != nil {
		o.t.Fatalf("the metric %s: %v", name, err)
	}
	return value
}

func TestTake(t *testing.T) {
	db := quoratetest.NewLocal(t, service)
	send(t, db, "bob", 1, 2)
	send(t, db.Follower(), "bob", 3)
	send(t, db, "", 0)
	_ = db.Update(t.Context(), func(tx *quorate.Tx) error {
		mail.Send(tx, "bob", letter{})
		return errors.New("undone")
	})
	taken, err := mail.Take(t.Context(), db)
	if err != nil || len(taken) != 4 {
		t.Fatal(taken, err)
	}
	for i, m := range taken {
		if m.Body.Number != i || i > 0 && (m.Key != "bob" || m.ID == taken[i-1].ID) {
			t.Errorf("message %d is %+v", i, m)
		}
	}
	if again, err := mail.Take(t.Context(), db); len(again) > 0 || err != nil {
		t.Error(again, err)
	}
}

// A trigger that sends a message and then sleeps is not woken by that.
func TestSend_InATrigger(t *testing.T) {
	db := quoratetest.NewLocal(t, quorate.Define("post", mail, quorate.Trigger("beat", func(tx *quorate.Tx) error {
		mail.Send(tx, "beat", letter{})
		return quorate.BlockedUntil(tx.Now().Add(time.Minute), nil)
	})))
	db.Advance(90 * time.Second)
	if taken, err := mail.Take(t.Context(), db); len(taken) != 2 {
		t.Errorf("%d messages: %v", len(taken), err)
	}
}

func TestDeliver_OrderThroughFailovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		var attempts atomic.Int64
		flaky := func(context.Context, message) error {
			time.Sleep(30 * time.Millisecond)
			if attempts.Add(1)%7 == 0 {
				return errors.New("try again")
			}
			return nil
		}
		o.deliver(o.All(), flaky)
		var want []int
		for number := range 30 {
			for key := range 5 {
				send(t, o, fmt.Sprint(key), 2*number, 2*number+1)
			}
			want = append(want, 2*number, 2*number+1)
			if leader := o.Leader(); number%10 == 5 {
				o.Kill(leader)
				o.Start(leader)
				o.deliver([]*quoratetest.Node{leader}, flaky)
			}
		}
		time.Sleep(time.Minute)
		for key := range 5 {
			o.want(fmt.Sprint(key), want...)
		}
		if job := o.job(); job.Name != "" {
			t.Errorf("the job is %+v", job)
		}
	})
}

func TestDeliver_AFailureHoldsUpOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		send(t, o, "ann", 1, 2)
		time.Sleep(2 * time.Second)
		if job := o.job(); job.Phase != "waiting" || job.Backlog != 2 {
			t.Errorf("without a task, the job is %+v", job)
		}
		var attempts atomic.Int64
		o.deliver(o.All(), func(ctx context.Context, m message) error {
			switch {
			case m.Key == "ann" && m.Body.Number == 1:
				attempts.Add(1)
				return errors.New("no such address")
			case m.Key == "bob":
				panic("a mistake")
			case strings.HasPrefix(m.Key, "slow"):
				<-ctx.Done()
				return ctx.Err()
			}
			return nil
		}, outbox.Concurrency(4), outbox.Timeout(10*time.Second))
		time.Sleep(time.Second)
		send(t, o, "bob", 1)
		for i := range 6 {
			send(t, o, fmt.Sprint("slow", i), 1)
		}
		time.Sleep(2 * time.Minute)
		send(t, o, "cat", 1, 2, 3)
		time.Sleep(100 * time.Millisecond)
		o.want("cat", 1, 2, 3)
		o.want("ann")

		time.Sleep(2 * time.Second)
		job := o.job()
		named := strings.Contains(job.Error, "no such address") && strings.Contains(job.Error, "panic: a mistake") && strings.Contains(job.Error, "deadline")
		if job.Backlog != 9 || job.Failed != 8 || job.Done != 3 || !named || attempts.Load() > 10 || job.Failures != int(attempts.Load()) {
			t.Errorf("after %d attempts, the job is %+v", attempts.Load(), job)
		}
		backlog, failed, age := o.metric("quorate_backlog_rows"), o.metric("quorate_backlog_failed_rows"), o.metric("quorate_backlog_oldest_failure_seconds")
		if backlog != 9 || failed != 8 || age < 120 || age > 130 {
			t.Errorf("the metrics are %v, %v and %v", backlog, failed, age)
		}

		if _, err := rows.New(o.Follower(), nil).Delete(t.Context(), "", rows.Key{Table: job.FailedTable, Key: json.RawMessage(job.FailedKey)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		o.want("ann", 2)
		if job := o.job(); job.Failed != 7 || !strings.Contains(job.FailedKey, "bob") {
			t.Errorf("after the deletion, the job is %+v", job)
		}
	})
}

func TestDeliver_AFunctionThatIgnoresItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, release := newOffice(t), make(chan struct{})
		o.deliver(o.All(), func(_ context.Context, m message) error {
			if m.Key == "ann" {
				<-release
			}
			return nil
		}, outbox.Concurrency(1), outbox.Timeout(time.Second))
		send(t, o, "ann", 1, 2)
		send(t, o, "bob", 1)
		time.Sleep(3 * time.Second)
		o.want("bob", 1)
		if job := o.job(); job.Failed != 1 || !strings.Contains(job.Error, "has not returned") {
			t.Errorf("the job is %+v", job)
		}
		first := o.Leader()
		for _, n := range []*quoratetest.Node{o.Follower(), first} {
			if err := n.Node().MakeLeader(t.Context(), n.Node().Status(t.Context()).ID); err != nil {
				t.Error(err)
			}
			time.Sleep(3 * time.Second)
		}
		send(t, o, "bob", 2)
		time.Sleep(time.Second)
		o.want("bob", 1, 2)
		close(release)
		time.Sleep(time.Second)
		if job := o.job(); job.Failed != 0 || job.Done != 3 && job.Name != "" {
			t.Errorf("the job is %+v", job)
		}
	})
}

func TestDeliver_KeysThatHang_HoldUpNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		for i := range 64 {
			send(t, o, fmt.Sprint("hangs", i), 1)
		}
		var failed atomic.Bool
		o.deliver(o.All(), func(ctx context.Context, m message) error {
			switch {
			case strings.HasPrefix(m.Key, "hangs"):
				<-ctx.Done()
				return ctx.Err()
			case m.Key == "bob" && !failed.Swap(true):
				return errors.New("try again")
			}
			return nil
		})
		send(t, o, "zoe", 1, 2)
		time.Sleep(5 * time.Second)
		o.want("zoe", 1, 2)

		time.Sleep(time.Minute) // the keys that hang are being retried
		send(t, o, "bob", 1)
		time.Sleep(10 * time.Second)
		o.want("bob", 1)
	})
}

func TestDeliver_SlowAttempts_KeepTheLimit(t *testing.T) {
	for limit, options := range map[int64][]outbox.Option{3: {outbox.Concurrency(3)}, 1024: nil} {
		synctest.Test(t, func(t *testing.T) {
			o := newOffice(t)
			err := o.Update(t.Context(), func(tx *quorate.Tx) error {
				for key := range 1100 {
					mail.Send(tx, fmt.Sprint(key), letter{})
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			var sending atomic.Int64
			o.deliver(o.All(), func(ctx context.Context, _ message) error {
				sending.Add(1)
				<-ctx.Done()
				return ctx.Err()
			}, append(options, outbox.Timeout(time.Hour))...)
			time.Sleep(80 * time.Second)
			if got := sending.Load(); got != limit {
				t.Errorf("%d messages are being sent, want %d", got, limit)
			}
		})
	}
}

// The key has more messages than its lane knows, and an operator drops some that the lane knows and some that it does not.
func TestDeliver_ALongQueue_OmitsDroppedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, release := newOffice(t), make(chan struct{})
		var numbers []int
		for number := range 200 {
			numbers = append(numbers, number)
		}
		var ids []string
		var first message
		o.deliver(o.All(), func(_ context.Context, m message) error {
			if m.Body.Number == 0 {
				first = m
				<-release
			}
			return nil
		})
		err := o.Update(t.Context(), func(tx *quorate.Tx) error {
			ids = nil
			for _, number := range numbers[:150] {
				ids = append(ids, mail.Send(tx, "ann", letter{number, "secret"}))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		dropped := []int{1, 2, 63, 64, 149}
		for _, number := range dropped {
			key, _ := json.Marshal(map[string]any{"key": "ann", "queued": first.Queued.Add(time.Duration(number)), "id": ids[number]}) // it cannot fail
			if _, err := rows.New(o.Follower(), nil).Delete(t.Context(), "", rows.Key{Table: "mail", Key: json.RawMessage(key)}); err != nil {
				t.Fatal(err)
			}
		}
		close(release)
		for _, number := range numbers[150:] {
			send(t, o, "ann", number)
		}
		time.Sleep(10 * time.Second)
		o.want("ann", slices.DeleteFunc(numbers, func(number int) bool { return slices.Contains(dropped, number) })...)
	})
}

func TestDeliver_Concurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, keys := newOffice(t), testkit.Size(3000, 300_000)
		for first := 0; first < keys; first += 1000 {
			err := o.Update(t.Context(), func(tx *quorate.Tx) error {
				for key := first; key < first+1000; key++ {
					mail.Send(tx, fmt.Sprint(key), letter{key, "secret"})
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		var sending, most atomic.Int64
		o.deliver(o.All(), func(context.Context, message) error {
			if now := sending.Add(1); now >= 100 {
				most.Or(now)
			}
			time.Sleep(10 * time.Millisecond)
			sending.Add(-1)
			return nil
		}, outbox.Concurrency(100))
		time.Sleep(time.Second + time.Duration(keys)*time.Millisecond/5)
		for key := 0; key < keys && !t.Failed(); key++ {
			o.want(fmt.Sprint(key), key)
		}
		if most.Load() != 100 {
			t.Errorf("the concurrency was not 100: %d", most.Load())
		}
	})
}

func TestDeliver_AnUndecodableMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wide, narrow := outbox.New[struct{ N int64 }]("numbers"), outbox.New[struct{ N int8 }]("numbers")
		c := quoratetest.NewCluster(t, quorate.Define("post", narrow), 1)
		n := c.Leader()
		c.Upgrade(n, quorate.Define("post", wide))
		err := c.Update(t.Context(), func(tx *quorate.Tx) error {
			wide.Send(tx, "a", struct{ N int64 }{1000})
			wide.Send(tx, "b", struct{ N int64 }{1})
			return nil
		})
		if err := errors.Join(err, c.RollBack(n, quorate.Define("post", narrow))); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var keys []string
		var status node.Status
		time.AfterFunc(3*time.Second, func() { status = n.Node().Status(ctx) })
		_ = narrow.Deliver(ctx, n.Node(), func(_ context.Context, m outbox.Message[struct{ N int8 }]) error { // it ends with ctx
			keys = append(keys, m.Key)
			return nil
		})
		synctest.Wait()
		namesIt := func(job node.JobStatus) bool { return strings.Contains(job.FailedKey, `"a"`) }
		if !slices.Equal(keys, []string{"b"}) || !slices.ContainsFunc(status.Jobs, namesIt) {
			t.Errorf("delivered %v, with the jobs %+v", keys, status.Jobs)
		}
	})
}

func TestDeliver_Mistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		o.deliver(o.All(), succeed)
		synctest.Wait()
		ctx, n := t.Context(), o.Leader().Node()
		for text, err := range map[string]error{
			"already running":  mail.Deliver(ctx, n, succeed),
			"needs a function": mail.Deliver(ctx, n, nil),
			"a concurrency":    mail.Deliver(ctx, n, succeed, outbox.Concurrency(0)),
			"positive timeout": mail.Deliver(ctx, n, succeed, outbox.Timeout(0)),
			"not part of":      outbox.New[letter]("other").Deliver(ctx, n, succeed),
			"zero Outbox":      outbox.Outbox[letter]{}.Deliver(ctx, n, succeed),
		} {
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
	})
}
