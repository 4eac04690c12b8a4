package redis

import (
	"context"
	"iter"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// changes is respapi.Table.Changes. Replies to clients with a cache wait for it, so it is not paced.
func changes(ctx context.Context, on quorate.Executor, after uint64) iter.Seq2[respapi.Changes, error] {
	return func(yield func(respapi.Changes, error) bool) {
		for page, err := range multidb.WatchAll(quorate.WithoutPacing(ctx), keyTables[0], on, after) {
			if !yield(respapi.Changes{Revision: page.Revision, Reset: page.Reset, Keys: eventsOf(page.Changes)}, err) {
				return
			}
		}
	}
}

// eventsOf returns the events of encoded changes. The log has what a command wrote and not the command, so each write
// is a set, in the class of its type.
func eventsOf(changes []byte) (events []respapi.Change) {
	for {
		row, rest, ok := watchstep.ReadChange(changes)
		if !ok {
			return events
		}
		changes = rest
		database, key, _ := acl.CutStateKey(row.Key)
		event := respapi.Change{Key: string(key), Database: database}
		switch {
		case row.Expired:
			event.Event, event.Classes = "expired", "x"
		case row.Deleted:
			event.Event, event.Classes = "del", "g"
		default:
			value, _ := codec.DecodeValue(valueInRow(row.Value))
			event.Event, event.Classes = "set", eventClasses[kv.TypeOf(value)]
		}
		events = append(events, event)
	}
}

// eventClasses has the letter of notify-keyspace-events for each type.
var eventClasses = map[string]string{
	kv.TypeString: "$", collection.List: "l", collection.Set: "s", collection.Hash: "h", collection.ZSet: "z", collection.Stream: "t",
}

// settings holds what CONFIG SET has set, by name. Its operations check the rights.
var settings = bridge.Indirect(quorate.NewTable[string, string]("settings"), func(*quorate.View, acl.Ranges) []string { return nil })

const eventsSetting = "notify-keyspace-events"

// SetEvents selects the keyspace notifications of all nodes, like CONFIG SET notify-keyspace-events. It is
// an administrative command. It returns the new setting, as GetEvents would.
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
	if err := bridge.Refusal(tx, s.Validate()); err != nil {
		return "", err
	}
	if user := bridge.Handle(&tx.View).At().User; user != nil && !user.IsAdmin() {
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
		return bridge.NewCall("GETEVENTS", nil)
	}
	return bridge.NewCall("SETEVENTS", [][]byte{append([]byte{}, *classes...)})
}
