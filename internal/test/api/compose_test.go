package api_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
)

// A service of people, and two services that include it.
var (
	names  = quorate.NewTable[string, string]("people.names")
	people = quorate.Define("people", names, quorate.Write[SetName]("NAME", "Name a person."), quorate.Read[NameOf]("NAME_OF", "Return a name."))

	mails = quorate.NewTable[string, string]("mails")
	mail  = quorate.Define("mail", people, mails, quorate.Write[Send]("SEND", "Send a mail."))

	visits = quorate.NewCounters[string]("visits")
	gate   = quorate.Define("gate", visits, quorate.Write[Enter]("ENTER", "Let a person in."), people)
)

type (
	SetName struct{ ID, Name string }
	NameOf  struct{ ID string }
	Send    struct{ To, Text string }
	Enter   struct{ ID string }
)

func (n SetName) Apply(tx *quorate.Tx) (bool, error) {
	names.Put(tx, n.ID, n.Name)
	return true, nil
}

func (n NameOf) Read(view *quorate.View) (string, error) {
	name, ok := names.Get(view, n.ID)
	if !ok {
		return "", quorate.Errorf(quorate.CodeNotFound, "no person has id %s", n.ID)
	}
	return name, nil
}

func (s Send) Apply(tx *quorate.Tx) (string, error) {
	name, err := NameOf{s.To}.Read(&tx.View)
	if err != nil {
		return "", err
	}
	mails.Put(tx, s.To, "Dear "+name+", "+s.Text)
	text, _ := mails.Get(tx, s.To)
	return text, nil
}

func (e Enter) Apply(tx *quorate.Tx) (int64, error) {
	_, err := NameOf(e).Read(&tx.View)
	return visits.Add(tx, e.ID, 1), err
}

func namesOf(service *quorate.Service) string {
	var list []string
	for _, op := range service.Operations() {
		list = append(list, op.Name())
	}
	return strings.Join(list, " ")
}

func TestDefine_ComposesServices(t *testing.T) {
	office := quorate.Define("office", mail, gate, quorate.Write[Note]("NOTE", ""), noted)
	for service, want := range map[*quorate.Service]string{
		people: "NAME NAME_OF TXN", mail: "NAME NAME_OF SEND TXN", gate: "ENTER NAME NAME_OF TXN", office: "NAME NAME_OF SEND ENTER NOTE TXN",
		quorate.Define("copy", office): "NAME NAME_OF SEND ENTER NOTE TXN",
	} {
		if got := namesOf(service); got != want {
			t.Errorf("%s has the operations %s, want %s", service.Name(), got, want)
		}
	}
	on := inmem.New(office)
	if _, err := quorate.Do(t.Context(), on, SetName{"e", "Eve"}); err != nil {
		t.Error(err)
	}
	if text, err := quorate.Do(t.Context(), on, Send{"e", "come"}); err != nil || text != "Dear Eve, come" {
		t.Errorf("%q, %v", text, err)
	}
	if n, err := quorate.Do(t.Context(), on, Enter{"e"}); err != nil || n != 1 {
		t.Errorf("%d, %v", n, err)
	}
	if _, err := quorate.Do(t.Context(), on, Enter{"bob"}); quorate.CodeOf(err) != quorate.CodeNotFound {
		t.Errorf("a stranger: %v", err)
	}
	// A service can run a call that another one created if it has the operation.
	call, err := people.Call(NameOf{"e"})
	if err != nil {
		t.Fatal(err)
	}
	if reply := on.Execute(t.Context(), []quorate.Call{call})[0]; reply.Err != nil || reply.Value.Text() != "Eve" {
		t.Errorf("%+v", reply)
	}
	// A transaction may use operations of all included services.
	enter, err := gate.Call(Enter{"e"})
	if err != nil {
		t.Fatal(err)
	}
	result, err := execute(t, on, callargs.Txn{Then: inTxn(enter, call)})
	if err != nil || result.Results[0].Value.Int() != 2 || result.Results[1].Value.Text() != "Eve" {
		t.Errorf("%+v, %v", result, err)
	}
	// Including a service does not change it.
	if _, err := quorate.Do(t.Context(), inmem.New(people), Send{"e", "come"}); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
		t.Errorf("a part runs an operation of the whole: %v", err)
	}
}

// A service that is included twice adds its operations and tables once.
func TestDefine_ServiceTwice(t *testing.T) {
	for _, parts := range [][]quorate.Part{
		{people, names, quorate.Write[SetName]("NAME", "")},
		{quorate.Write[SetName]("NAME", ""), names, people, people},
	} {
		got := strings.Fields(namesOf(quorate.Define("s", parts...)))
		if slices.Sort(got); !slices.Equal(got, []string{"NAME", "NAME_OF", "TXN"}) {
			t.Errorf("got the operations %v", got)
		}
	}
}

func TestDefine_NamesTheOwnerOfAHiddenPart(t *testing.T) {
	index := func(table string) quorate.Part {
		return quorate.NewIndex(quorate.NewTable[int, int](table), "by_row", func(_, row int) (int, bool) { return row, true })
	}
	trigger := func() quorate.Part { return quorate.Trigger("sweep", func(*quorate.Tx) error { return nil }) }
	library := quorate.Define("library", quorate.Define("inner", index("a"), trigger()))
	for _, c := range []struct {
		owner   string
		service *quorate.Service
		own     quorate.Part
	}{
		{"kv", redis.Service, quorate.NewTable[int, int]("settings")},
		{"kv", redis.Service, quorate.NewTable[int, int]("messages")},
		{"kv", kv.Service, quorate.NewTable[int, int]("collections")},
		{"kv", kv.Service, quorate.Write[Add]("PUT", "")},
		{"library", library, index("b")},
		{"library", library, trigger()},
	} {
		for _, parts := range [][]quorate.Part{{c.service, c.own}, {c.own, c.service}} {
			_, p := sample.Panicking(func() bool { quorate.Define("s", parts...); return true })
			if got := fmt.Sprint(p); !strings.Contains(got, `to service "`+c.owner+`"`) || !strings.Contains(got, `to service "s"`) {
				t.Errorf("got %s, want the services %s and s", got, c.owner)
			}
		}
	}
}

func TestDefine_ConflictingServices(t *testing.T) {
	const mailAndOther = ` (one belongs to service "mail", and the other to service "other")`
	for want, parts := range map[string][]quorate.Part{
		`two tables are called "mails", and would share their rows: rename one, or use one variable for both` + mailAndOther: {
			mail, quorate.Define("other", quorate.NewTable[string, string]("mails"))},
		`two operations are called SEND: api_test.Send and api_test.Add; rename one` + mailAndOther: {
			mail, quorate.Define("other", quorate.Write[Add]("SEND", ""))},
		`api_test.Send is operation SEND and operation POST: define a separate type for one of them`: {
			mail, quorate.Define("other", quorate.Write[Send]("POST", ""))},
	} {
		if _, got := sample.Panicking(func() bool { quorate.Define("s", parts...); return true }); got != `quorate: define service "s": `+want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
