package rows

import (
	"errors"
	"slices"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/bulk"
)

// exchangeTrialsMax bounds the trials of one exchange. The first finds the rows that are blocked from outside, and the second stores
// the others.
const exchangeTrialsMax = 3

// mover is a row that has found a key of a unique index taken.
type mover struct {
	// gains has the keys that it does not have yet, and releases those that it gives up.
	gains, releases []string
}

// exchange stores the taken rows that only need keys which they give up among themselves, as after a swap, or which later lines of
// the batch have given up. A row may take a key from another only if that is stored too, so the transaction leaves no duplicate.
func (t *batchTx) exchange(taken []int) error {
	if len(taken) == 0 {
		return nil
	}
	movers, gainers, blocked := t.movers(taken)
	refusals := slices.Clone(t.results)
	for range exchangeTrialsMax {
		// A row that stays keeps its keys, and so blocks the rows that would gain them.
		for len(blocked) > 0 {
			last := blocked[len(blocked)-1]
			blocked = blocked[:len(blocked)-1]
			for _, key := range movers[last].releases {
				if gainer, wanted := gainers[key]; wanted {
					blocked = append(blocked, gainer)
				}
			}
			delete(movers, last)
		}
		err := t.tx.Savepoint(func() (err error) {
			if blocked, err = t.storeTogether(taken, movers); err == nil && len(blocked) > 0 {
				return errWithheld
			}
			return err
		})
		if !errors.Is(err, errWithheld) {
			return err
		}
		copy(t.results, refusals)
	}
	return nil
}

// movers returns the mover of each taken item, and the item that gains each key. Of two that would gain one key, the second is blocked.
func (t *batchTx) movers(taken []int) (movers map[int]mover, gainers map[string]int, blocked []int) {
	movers, gainers = make(map[int]mover), make(map[string]int)
	h := bridge.Handle(&t.tx.View)
	for _, i := range taken {
		var has []string
		wants := core.UniqueKeys(h, t.effects[i].row)
		if found := core.FindRow(h, t.effects[i].row); found.Stored != nil {
			has = core.UniqueKeys(h, found)
		}
		m := mover{gains: without(wants, has), releases: without(has, wants)}
		movers[i], t.results[i].Wants, t.results[i].Has = m, digestsOf(m.gains), digestsOf(m.releases)
		for _, key := range m.gains {
			if _, contested := gainers[key]; !contested {
				gainers[key] = i
			} else if !slices.Contains(t.items[i].shared, bulk.DigestOf([]byte(key))) {
				blocked = append(blocked, i)
			}
		}
	}
	return movers, gainers, blocked
}

// storeTogether stores the rows of some movers, and returns those that it could not store.
func (t *batchTx) storeTogether(taken []int, movers map[int]mover) (blocked []int, _ error) {
	released := make(map[string]bool)
	for _, m := range movers {
		for _, key := range m.releases {
			released[key] = true
		}
	}
	for _, i := range taken {
		if _, moves := movers[i]; !moves {
			continue
		}
		if err := t.store(i, released); err != nil {
			return nil, err
		}
		if !t.results[i].Verdict.IsStored() {
			blocked = append(blocked, i)
		}
	}
	return blocked, nil
}

func without(keys, others []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return slices.Contains(others, key) })
}
