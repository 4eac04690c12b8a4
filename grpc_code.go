package quorate

// The status codes of gRPC, as numbered in google/rpc/code.proto.
const (
	grpcOK                 = 0
	grpcUnknown            = 2
	grpcInvalidArgument    = 3
	grpcNotFound           = 5
	grpcAlreadyExists      = 6
	grpcPermissionDenied   = 7
	grpcResourceExhausted  = 8
	grpcFailedPrecondition = 9
	grpcAborted            = 10
	grpcOutOfRange         = 11
	grpcUnimplemented      = 12
	grpcInternal           = 13
	grpcUnavailable        = 14
	grpcUnauthenticated    = 16
)

// GRPCCode returns the gRPC status code for the error of a call. See Retryable for the meaning of idempotent.
//
//	status.Error(codes.Code(quorate.GRPCCode(err, request.Id != "")), err.Error())
//
// The code is UNAVAILABLE or RESOURCE_EXHAUSTED if and only if the call is retryable. It is UNKNOWN if the call
// may have taken effect and is not retryable. See docs/ERRORS.md for the full mapping.
func GRPCCode(err error, idempotent bool) uint32 {
	switch {
	case err == nil:
		return grpcOK
	case !OutcomeUnknown(err):
		return grpcCodeOf(CodeOf(err))
	case Retryable(err, idempotent):
		return grpcUnavailable
	}
	return grpcUnknown
}

// grpcCodeOf returns the status code of a call that has not taken effect.
func grpcCodeOf(code Code) uint32 {
	switch code {
	case CodeInvalid, CodeTooLarge:
		return grpcInvalidArgument
	case CodeUnknownOperation:
		return grpcUnimplemented
	case CodeUnauthenticated:
		return grpcUnauthenticated
	case CodeForbidden:
		return grpcPermissionDenied
	case CodeNotFound:
		return grpcNotFound
	case CodeConflict:
		return grpcAborted
	case CodeOverflow:
		return grpcOutOfRange
	case CodeIDReused:
		return grpcAlreadyExists
	case CodeUnavailable, CodeTooStale:
		return grpcUnavailable
	case CodeOverloaded:
		return grpcResourceExhausted
	case CodeTooSlow, CodePanicked, CodeInternal:
		return grpcInternal
	}
	return grpcFailedPrecondition
}
