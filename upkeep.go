package quorate

// markUpkeep implements engine.Hooks.MarkUpkeep.
func markUpkeep(part any) any {
	if op, ok := part.(Operation); ok {
		op.upkeep = true
		return op
	}
	part.(*trigger).upkeep = true
	return part
}

// isUpkeep implements engine.Hooks.IsUpkeep. The service may be nil, or lack the operation, as that of a client may.
func (s *Service) isUpkeep(call *Call) bool {
	op := call.op
	if (op == nil || op.name != call.Name) && s != nil {
		op = s.byName[call.Name]
	}
	return op != nil && op.upkeep && op.name == call.Name
}
