package gearmesh

import (
	"context"
	"errors"
	"slices"
)

// HandlerFunc decodes the input of an attempt, runs its handler, and encodes the result. A panic of the handler is its error.
type HandlerFunc func(ctx context.Context, job *Assignment) error

// HandlerMiddleware wraps handlers, for example to report errors. It must pass on the job that it receives, and may replace its Payload.
//
// Middleware can replace an error by another one, but not by a success: if it returns nil, the error of the handler holds. If it
// does not call next, the attempt fails, unless it has called [Assignment.Skip].
type HandlerMiddleware func(next HandlerFunc) HandlerFunc

var errNoHandler = errors.New("gearmesh: middleware has returned nil before the handler has: return the error of next, or call job.Skip")

// Skip lets middleware complete the job without a result, instead of calling next. It has no effect once the handler has started.
func (a *Assignment) Skip() { a.handlerEnd.CompareAndSwap(nil, new(error)) }

func wrapHandler(handler HandlerFunc, middleware []HandlerMiddleware) HandlerFunc {
	if len(middleware) == 0 {
		return handler
	}
	next := HandlerFunc(func(ctx context.Context, a *Assignment) error {
		a.handlerEnd.Store(&errNoHandler)
		err := handler(ctx, a)
		a.handlerEnd.Store(&err)
		return err
	})
	for _, wrap := range slices.Backward(middleware) {
		next = wrap(next)
	}
	return func(ctx context.Context, a *Assignment) error {
		if err := next(ctx, a); err != nil {
			return err
		}
		a.handlerEnd.CompareAndSwap(nil, &errNoHandler)
		return *a.handlerEnd.Load()
	}
}
