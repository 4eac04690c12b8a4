package internal

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/engine"
)

var onceHooks = engine.QuorateOnce.(*engine.OnceHooks[quorate.Service, quorate.Call, quorate.Tx])

// Functions that engine.OnceHooks describes.
var (
	FunctionWithResult = onceHooks.FunctionWithResult
	ReplicableError    = onceHooks.ReplicableError
)
