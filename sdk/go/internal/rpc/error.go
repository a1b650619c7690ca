package rpc

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quorate.dev/sdk/go/quoratev1"
)

// Error is a refusal by the servers, or the failure of an attempt to reach one.
type Error struct {
	// Code is one of the stable codes in service.proto, such as "permission-denied". It is empty
	// if no server has answered.
	Code string
	// Message is for people.
	Message string

	transient  bool
	retryAfter time.Duration
}

func (e *Error) Error() string {
	if e.Code == "" {
		return e.Message
	}
	return e.Message + " (" + e.Code + ")"
}

var transientCodes = []string{
	"overloaded", "no-leader", "behind", "witness", "shutting-down", "unknown-outcome",
}

// Code returns the servers' code of an error, or "".
func Code(err error) string {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Code
	}
	return ""
}

// IsTransient reports whether another attempt may succeed.
func IsTransient(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.transient
}

// RetryAfter returns how long the server has asked to wait, or 0.
func RetryAfter(err error) time.Duration {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.retryAfter
	}
	return 0
}

// Transient returns an error after which to try again.
func Transient(message string) *Error {
	return &Error{Message: message, transient: true}
}

// FromInfo converts an error that came inside a message.
func FromInfo(info *pb.ErrorInfo) *Error {
	return &Error{
		Code:       info.GetCode(),
		Message:    info.GetMessage(),
		transient:  slices.Contains(transientCodes, info.GetCode()),
		retryAfter: time.Duration(info.GetRetryAfterMs()) * time.Millisecond,
	}
}

// fromStatus converts the error of a call with these headers and trailers.
func fromStatus(err error, answer metadata.MD) *Error {
	failure := status.Convert(err)
	wait, _ := strconv.ParseUint(header(answer, "quorate-retry-after-ms"), 10, 32)
	refusal := FromInfo(&pb.ErrorInfo{
		Code:         header(answer, "quorate-error"),
		Message:      failure.Message(),
		RetryAfterMs: &wait,
	})
	// Without a code, it may come from a proxy or from another program at that address.
	isForeign := refusal.Code == "" && failure.Code() != codes.InvalidArgument
	if isForeign || failure.Code() == codes.Unavailable {
		refusal.transient = true
	}
	return refusal
}

func header(answer metadata.MD, key string) string {
	if values := answer[key]; len(values) > 0 {
		return values[0]
	}
	return ""
}
