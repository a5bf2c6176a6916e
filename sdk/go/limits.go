package gearmesh

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// SharedLimit limits the jobs of several functions together.
type SharedLimit struct {
	Name string
	// Functions has 1 to 64 names. A function can have only one shared limit.
	Functions []string
	Running   int
	// Starts and Cost limit the attempts that begin in any window of the length Per, from 10 ms to 1 day.
	Starts, Cost int
	Per          time.Duration
	// DefaultCost applies to a job without the option [Cost]. Default: 1. Negative: no cost.
	DefaultCost int
}

// SetSharedLimit creates a limit, or changes the settings that are not zero. A negative Running, Starts or Cost removes that
// maximum. The counts and the pause stay, so a program can repeat the call at each start.
func (c *Client) SetSharedLimit(ctx context.Context, limit SharedLimit) error {
	var fields converter
	change := func(field string, n int) *uint32 {
		if n == 0 {
			return nil
		}
		return new(fields.count(field, max(n, 0)))
	}
	request := &pb.SetSharedLimitRequest{
		Namespace:   c.pool.namespace,
		Name:        fields.text("Name", limit.Name),
		RunningMax:  change("Running", limit.Running),
		StartsMax:   change("Starts", limit.Starts),
		CostMax:     change("Cost", limit.Cost),
		Per:         fields.duration("Per", limit.Per),
		DefaultCost: change("DefaultCost", limit.DefaultCost),
	}
	for _, name := range limit.Functions {
		request.Functions = append(request.Functions, fields.text("Functions", name))
	}
	if fields.err != nil {
		return newError(ErrInvalidField, "SharedLimit.%w", fields.err)
	}
	return plain(c.call(ctx, "QueueService/SetSharedLimit", request, new(pb.SetSharedLimitResponse)))
}

// SharedLimits returns the settings of the limits, with the functions that the caller may see. A maximum that is not set is zero.
func (c *Client) SharedLimits(ctx context.Context) ([]SharedLimit, error) {
	var limits []SharedLimit
	for request := (&pb.ListQueuesRequest{Namespace: c.pool.namespace}); ; {
		page := new(pb.ListQueuesResponse)
		if err := c.read(ctx, "QueueService/ListQueues", request, page); err != nil {
			return nil, err
		}
		for _, queue := range page.Queues {
			l := queue.SharedLimit
			if l == nil {
				continue
			}
			i := slices.IndexFunc(limits, func(known SharedLimit) bool { return known.Name == l.Name })
			if i < 0 {
				i = len(limits)
				limits = append(limits, SharedLimit{
					Name: l.Name, Running: int(l.RunningMax), Starts: int(l.StartsMax), Cost: int(l.CostMax),
					Per: l.Per.AsDuration(), DefaultCost: int(l.DefaultCost),
				})
			}
			limits[i].Functions = append(limits[i].Functions, queue.Function)
		}
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return limits, nil
		}
	}
}

// DeleteSharedLimit removes a limit. Its functions keep their own limits.
func (c *Client) DeleteSharedLimit(ctx context.Context, name string) error {
	request := &pb.DeleteSharedLimitRequest{Namespace: c.pool.namespace, Name: name}
	return plain(c.call(ctx, "QueueService/DeleteSharedLimit", request, new(pb.DeleteSharedLimitResponse)))
}

// Cost sets the estimated cost of each attempt, for the [SharedLimit] of the function. It is the metadata "gearmesh-cost".
func Cost(estimate int) Option {
	return func(s *Submission) {
		fields := converter{s.err}
		fields.count("option Cost", estimate)
		s.err = fields.err
		s.SetMetadata("gearmesh-cost", strconv.Itoa(estimate))
	}
}

// SetCost reports the true cost of this attempt, which replaces the estimate when the attempt ends. A negative cost is ignored.
func (a *Assignment) SetCost(cost int) {
	a.worker.mu.Lock()
	defer a.worker.mu.Unlock()
	if cost >= 0 {
		a.cost = new(uint32(min(int64(cost), math.MaxUint32)))
	}
}
