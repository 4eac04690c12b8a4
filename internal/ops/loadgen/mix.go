package loadgen

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

const (
	// KeyPrefix is the beginning of all keys that Config.Mix writes.
	KeyPrefix = "bench:"
	// Placeholder is replaced by a random number in each call.
	Placeholder = "{n}"
	// weightMax bounds a weight, so that sums do not overflow.
	weightMax = 1_000_000
)

// HasMix reports whether Config.Mix can be used: the service has the operations of package kv.
func HasMix(s *quorate.Service) bool {
	get, ok := bridge.OperationIn(s, "GET", 0)
	return ok && bridge.Operation(get).BuiltIn()
}

// mix is the calls to make.
type mix []*task

// String returns the mix as the user could write it.
func (m mix) String() string {
	if len(m) == 1 {
		return m[0].label
	}
	var shares []string
	for _, t := range m {
		shares = append(shares, fmt.Sprintf("%s=%d", t.label, t.weight))
	}
	return strings.Join(shares, ",")
}

// callBytes returns the size of the largest arguments of a call.
func (m mix) callBytes() (most uint64) {
	for _, t := range m {
		size := 0
		for _, p := range t.arguments {
			size += p.size(0)
		}
		most = max(most, uint64(size))
	}
	return most
}

// writes reports whether a call may write.
func (m mix) writes() bool {
	return slices.ContainsFunc(m, func(t *task) bool { return t.operation.Writes() })
}

// varies reports whether there is a Placeholder.
func (m mix) varies() bool {
	return slices.ContainsFunc(m, func(t *task) bool {
		return slices.ContainsFunc(t.arguments, func(p pattern) bool { return len(p) > 1 })
	})
}

// parseMix sets the mix from Config.Calls or Config.Mix.
func (l *Load) parseMix() error {
	for _, text := range l.Calls {
		if err := l.addCall(text); err != nil {
			return fmt.Errorf("--call: %.80q: %w", text, err)
		}
	}
	if len(l.Calls) > 0 {
		return nil
	}
	for _, share := range l.Mix {
		if err := l.addShare(strings.TrimSpace(share)); err != nil {
			return fmt.Errorf("--mix: %w", err)
		}
	}
	if len(l.mix) == 0 {
		return errors.New("--mix names no operation")
	}
	return nil
}

// addCall adds a call such as "INC hits-{n} 2". One that is repeated is made more often.
func (l *Load) addCall(text string) error {
	if i := slices.IndexFunc(l.mix, func(t *task) bool { return t.label == text }); i >= 0 {
		l.mix[i].weight++
		return nil
	}
	words, err := splitWords(text)
	if err != nil {
		return err
	}
	if len(words) == 0 {
		return errors.New("it names no operation")
	}
	t, err := l.newTask(strings.ToUpper(words[0]), words[1:]...)
	if err != nil {
		return err
	}
	t.label = text
	l.mix = append(l.mix, t)
	return nil
}

// addShare adds one of put, get and inc with its weight, such as put=50. The keys of inc are
// separate from those of put, since they must hold integers.
func (l *Load) addShare(share string) (err error) {
	name, weight, weighted := strings.Cut(share, "=")
	const valueKey, counterKey = KeyPrefix + "value:" + Placeholder, KeyPrefix + "counter:" + Placeholder
	var t *task
	var redis string
	switch name {
	case "put":
		redis = "SET"
		t, err = l.newTask("PUT", valueKey, l.value())
	case "get":
		redis = "GET"
		t, err = l.newTask("GET", valueKey)
	case "inc":
		redis = "INCR"
		t, err = l.newTask("INC", counterKey)
	default:
		return fmt.Errorf("%.40q must be put, get or inc", name)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(l.mix, func(other *task) bool { return other.label == name }) {
		return fmt.Errorf("%s is repeated", name)
	}
	t.label = name
	if l.Redis {
		t.command = redis
	}
	if weighted {
		t.weight, err = strconv.ParseUint(weight, 10, 64)
		if err != nil || t.weight == 0 || t.weight > weightMax {
			return fmt.Errorf("the weight of %s is %.40q: must be from 1 to %d", name, weight, weightMax)
		}
	}
	l.mix = append(l.mix, t)
	return nil
}

// value returns the value that put stores: letters, which no protocol takes for an integer.
func (l *Load) value() string {
	value := make([]byte, l.ValueSize)
	for i := range value {
		value[i] = 'a' + byte(i%26)
	}
	return string(value)
}

// chooser chooses the calls of one client.
type chooser struct {
	random   *rand.Rand
	mix      mix
	total    uint64 // of the weights
	keySpace uint64
}

func (l *Load) chooser(client int) *chooser {
	c := &chooser{random: rand.New(rand.NewPCG(l.Seed, uint64(client))), mix: l.mix, keySpace: l.KeySpace}
	for _, t := range l.mix {
		c.total += t.weight
	}
	return c
}

// next returns the next task, and the number for it.
func (c *chooser) next() (*task, uint64) {
	t := c.mix[0]
	if len(c.mix) > 1 {
		at := c.random.Uint64N(c.total)
		for _, t = range c.mix {
			if at < t.weight {
				break
			}
			at -= t.weight
		}
	}
	return t, c.random.Uint64N(c.keySpace)
}
