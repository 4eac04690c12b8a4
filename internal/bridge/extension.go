package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/engine"
)

// Extend returns a part that adds a value to a service, for Extensions.
func Extend(e engine.Extension) quorate.Part { return hooks.Extend(e).(quorate.Part) }

// Extensions returns the values of one type that Extend has added to a service, in the order of Define. The service may be nil.
func Extensions[T any](s *quorate.Service) (all []T) {
	for _, value := range hooks.Extensions(s) {
		if typed, ok := value.(T); ok {
			all = append(all, typed)
		}
	}
	return all
}
