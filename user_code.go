package quorate

import (
	"context"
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

// guardedCall is Service.Call under the guard of an Executor, if that is a node.
func guardedCall(ctx context.Context, on Executor, operation any, options []Option) (Call, error) {
	s, guard := on.Service(), engine.GuardOf(on)
	value, err := structValue(operation)
	if guard != nil && err == nil {
		if op := s.byType[value.Type()]; op != nil && op.info.UserCode&engine.InCheck != 0 {
			return s.watchedCall(guard, engine.CallInfo{Operation: op.name, Caller: CallerOf(ctx)}, operation, options)
		}
	}
	return s.Call(operation, options...)
}

// watchedCall is Service.Call with a time limit. Like the function of View, it runs on the goroutine of its caller.
func (s *Service) watchedCall(guard engine.Guard, info engine.CallInfo, operation any, options []Option) (call Call, err error) {
	if tooSlow := guard.Watch(info, func() { call, err = s.Call(operation, options...) }); tooSlow != nil {
		return refuse(call, tooSlow)
	}
	info.ID = string(call.ID)
	if err != nil {
		guard.Failed(info, err)
	} else if call.raw.Refusal != nil {
		guard.Failed(info, call.raw.Refusal)
	}
	return call, err
}
