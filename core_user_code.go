package quorate

import (
	"reflect"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/gotype"
)

// modulePath is the import path of this package.
var modulePath = reflect.TypeFor[Code]().PkgPath()

// userCodeOf returns where an operation with the given types runs code of the user. An operation for which it returns 0
// must not pass its handle to such code.
func userCodeOf(kind, result reflect.Type, validates bool) engine.UserCode {
	switch kind.PkgPath() {
	case modulePath, modulePath + "/kv", modulePath + "/kv/redis", modulePath + "/lease":
		return 0
	}
	code := engine.InBody
	if validates {
		code |= engine.InValidate
	}
	if gotype.CallsUser(kind) {
		code |= engine.InArguments
	}
	if gotype.CallsUser(result) {
		code |= engine.InResult
	}
	return code
}

// userCode returns where any operation of the service runs code of the user.
func (s *Service) userCode() (code engine.UserCode) {
	for i := range s.operations {
		code |= s.operations[i].info.UserCode
	}
	return code
}
