package redis

import (
	"context"
	"iter"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/collection"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// changes is respapi.Table.Changes. Replies to clients with a cache wait for it, so it is not paced.
func changes(ctx context.Context, on quorate.Executor, after uint64) iter.Seq2[respapi.Changes, error] {
	return func(yield func(respapi.Changes, error) bool) {
		for page, err := range kv.Watch(engine.WithoutPacing(ctx), on, after) {
			keys := make([]respapi.Change, len(page.Rows))
			for i, row := range page.Rows {
				keys[i] = eventOf(row)
			}
			if !yield(respapi.Changes{Revision: page.Revision, Reset: page.Reset, Keys: keys}, err) {
				return
			}
		}
	}
}

// eventOf returns the event of a change. The log has what a command wrote and not the command, so each write
// is a set, in the class of its type.
func eventOf(row quorate.Change[kv.Key, quorate.Value]) respapi.Change {
	change := respapi.Change{Key: string(row.Key), Event: "set", Classes: "$"}
	switch {
	case row.Expired:
		change.Event, change.Classes = "expired", "x"
	case row.Row == nil:
		change.Event, change.Classes = "del", "g"
	case row.Row.Equal(values.List()):
		change.Classes = "lshz" // the feed does not show the type of a large collection
	case kv.TypeOf(*row.Row) == collection.Stream:
		change.Classes = "t"
	case kv.TypeOf(*row.Row) != kv.TypeString:
		change.Classes = kv.TypeOf(*row.Row)[:1] // list, set, hash, zset
	}
	return change
}

// settings holds what CONFIG SET has set, by name. Its operations check the rights.
var settings = internal.Indirect(quorate.NewTable[string, string]("settings"), func(*quorate.View, acl.Ranges) []quorate.Bound[string] { return nil })

const eventsSetting = "notify-keyspace-events"

// SetEvents selects the keyspace notifications of all nodes, like CONFIG SET notify-keyspace-events. It is
// for administrators. The result is what GetEvents returns from then on.
type SetEvents struct {
	Classes string `doc:"letters as in Redis, such as KEA; empty for none"`
}

// allClasses is what the letter A stands for.
const allClasses = "g$lshzxetd"

// Validate returns an error if there is a letter that Redis does not know.
func (s SetEvents) Validate() error {
	if strings.Trim(s.Classes, "A"+allClasses+"nKEm") != "" {
		return quorate.Errorf(quorate.CodeInvalid, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
	}
	return nil
}

// Apply implements quorate.Command.
func (s SetEvents) Apply(tx *quorate.Tx) (string, error) {
	if user := internal.UserOf(&tx.View); user != nil && !user.IsAdmin() {
		return "", quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions to change settings: that needs +@admin", user.Name)
	}
	classes := "" // in the order and form of Redis
	for _, class := range allClasses + "nKEm" {
		if strings.ContainsRune(s.Classes, class) || strings.Contains(s.Classes, "A") && strings.ContainsRune(allClasses, class) {
			classes += string(class)
		}
	}
	if rest, all := strings.CutPrefix(classes, allClasses); all {
		classes = "A" + strings.TrimPrefix(rest, "n")
	}
	settings.Put(tx, eventsSetting, classes)
	return classes, nil
}

// GetEvents returns the letters that select keyspace notifications, like CONFIG GET notify-keyspace-events.
type GetEvents struct{}

// Read implements quorate.Query.
func (GetEvents) Read(view *quorate.View) (string, error) {
	classes, _ := settings.Get(view, eventsSetting)
	return classes, nil
}

// events is respapi.Table.Events.
func events(classes *string) quorate.Call {
	if classes == nil {
		return internal.NewCall("GETEVENTS", nil)
	}
	return internal.NewCall("SETEVENTS", [][]byte{append([]byte{}, *classes...)})
}
