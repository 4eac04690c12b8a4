package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/quorate/quorate"
)

// ownStatuses has the statuses from RegisterStatus. They belong to the process, because StatusOf and WriteError know no
// service, and an error carries only its code between nodes.
var ownStatuses = struct {
	mu     sync.RWMutex
	byCode map[quorate.Code]int // guarded by mu
}{byCode: make(map[quorate.Code]int)}

// refusalStatuses has the statuses that say no more than that a request was refused. Each other one from 400 to 499 is about the
// login, the connection or the protocol, and makes some clients ask for a password or repeat the request.
var refusalStatuses = []int{
	http.StatusBadRequest, http.StatusPaymentRequired, http.StatusForbidden, http.StatusNotFound, http.StatusConflict,
	http.StatusGone, http.StatusPreconditionFailed, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType,
	http.StatusUnprocessableEntity, http.StatusLocked, http.StatusFailedDependency, http.StatusPreconditionRequired,
	http.StatusTooManyRequests, http.StatusUnavailableForLegalReasons,
}

// builtInConflicts has the built-in codes with the status 409, including those of package lease.
var builtInConflicts = []quorate.Code{
	quorate.CodeConflict, quorate.CodeWrongType, quorate.CodeOverflow, quorate.CodeFailed, "held", "session_ended",
}

// RegisterStatus gives the errors with a code of your own a status other than 409. It applies to every Server of the
// process, and to StatusOf, WriteResult, WriteError and OpenAPI. Call it on every node before serving, for example from init:
//
//	func init() { httpapi.RegisterStatus(ErrLocked.Code, http.StatusLocked) }
//
// The status must be 400, 402, 403, 404, 409, 410, 412, 413, 415, 422, 423, 424, 428, 429 or 451: any other would mislead
// clients about the outcome. RegisterStatus panics for another status, a built-in code, or a second status for a code.
func RegisterStatus(code quorate.Code, status int) {
	refuse := func(format string, args ...any) {
		panic(fmt.Sprintf("httpapi.RegisterStatus(%q, %d): %s", code, status, fmt.Sprintf(format, args...)))
	}
	ownStatuses.mu.Lock()
	defer ownStatuses.mu.Unlock()
	switch other, registered := ownStatuses.byCode[code]; {
	case isBuiltInCode(code):
		refuse("a built-in code keeps its status: use a code of your own")
	case !slices.Contains(refusalStatuses, status):
		refuse("clients would take this status for a success, an unknown outcome, or a request to log in or try again: use one of %v", refusalStatuses)
	case registered && other != status:
		refuse("the code already has the status %d: use another code", other)
	}
	ownStatuses.byCode[code] = status
}

func isBuiltInCode(code quorate.Code) bool {
	return code == "" || code == methodNotAllowed ||
		builtInStatus(code) != http.StatusConflict || slices.Contains(builtInConflicts, code)
}

// statusOfCode returns the status of an error after which a retry cannot apply a command twice.
func statusOfCode(code quorate.Code) int {
	ownStatuses.mu.RLock()
	defer ownStatuses.mu.RUnlock()
	if status, ok := ownStatuses.byCode[code]; ok {
		return status
	}
	return builtInStatus(code)
}

// ownCodes returns the codes from RegisterStatus, sorted.
func ownCodes() []quorate.Code {
	ownStatuses.mu.RLock()
	defer ownStatuses.mu.RUnlock()
	return slices.Sorted(maps.Keys(ownStatuses.byCode))
}
