package disk

import (
	"fmt"
	"slices"
)

// ConfigurationKind is the type of log entries with a configuration.
const ConfigurationKind = 5

// Configuration is a log entry that lists the members.
type Configuration struct {
	LogEntry
	Voters, Learners []string
}

// Has reports whether a node is a voter or a learner.
func (c Configuration) Has(id string) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Learners, id)
}

// ReadConfiguration decodes {Servers: [{Suffrage, ID, Address}]} in MessagePack. Suffrage 0 is a
// voter.
func ReadConfiguration(r LogEntry) (c Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v is no configuration: %v", r, p)
		}
	}()
	value, _ := readMessagePack(r.Data)
	c.LogEntry = r
	for _, one := range value.(map[string]any)["Servers"].([]any) {
		server := one.(map[string]any)
		if id := server["ID"].(string); server["Suffrage"].(int) == 0 {
			c.Voters = append(c.Voters, id)
		} else {
			c.Learners = append(c.Learners, id)
		}
	}
	return c, nil
}

// readMessagePack decodes small numbers, strings, arrays and maps. It panics on anything else.
func readMessagePack(b []byte) (value any, rest []byte) {
	kind := b[0]
	size, b := int(kind), b[1:]
	wide := func(bytes int) {
		size = 0
		for range bytes {
			size, b = size<<8|int(b[0]), b[1:]
		}
	}
	switch {
	case kind < 0x80:
		return size, b
	case kind < 0x90:
		size &= 0xf
		all := make(map[string]any)
		for range size {
			var key, one any
			key, b = readMessagePack(b)
			one, b = readMessagePack(b)
			all[key.(string)] = one
		}
		return all, b
	case kind < 0xa0:
		size &= 0xf
		var all []any
		for range size {
			var one any
			one, b = readMessagePack(b)
			all = append(all, one)
		}
		return all, b
	case kind < 0xc0:
		size &= 0x1f
	case kind == 0xd9:
		wide(1)
	case kind == 0xda:
		wide(2)
	default:
		panic(fmt.Sprintf("byte %#x", kind))
	}
	return string(b[:size]), b[size:]
}
