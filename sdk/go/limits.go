package gearmesh

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// SharedLimit limits the jobs of several functions together. For Running, Starts and Cost, zero means no limit.
type SharedLimit struct {
	Name string
	// Functions has 1 to 64 names. A function can have only one shared limit.
	Functions []string
	Running   int
	// Starts and Cost limit the attempts that begin in any window of the length Per, from 10 ms to 1 day.
	Starts, Cost int
	Per          time.Duration
	// DefaultCost applies to a job without the option [Cost]. Default: 1.
	DefaultCost int
}

// SetSharedLimit creates a limit, or replaces its settings. Its counts and its pause stay, so a program can repeat the call at each
// start. It needs feature level 6.
func (c *Client) SetSharedLimit(ctx context.Context, limit SharedLimit) error {
	var fields converter
	fields.need(len(limit.Functions) > 0, "Functions", "at least one name")
	fields.need(limit.Per != 0 || limit.Starts == 0 && limit.Cost == 0, "Per", "the window of Starts and Cost")
	request := &pb.SetSharedLimitRequest{
		Namespace:   c.pool.namespace,
		Name:        fields.text("Name", limit.Name),
		RunningMax:  new(fields.count("Running", limit.Running)),
		StartsMax:   new(fields.count("Starts", limit.Starts)),
		CostMax:     new(fields.count("Cost", limit.Cost)),
		Per:         fields.duration("Per", limit.Per),
		DefaultCost: new(fields.count("DefaultCost", cmp.Or(limit.DefaultCost, 1))),
	}
	for _, name := range limit.Functions {
		request.Functions = append(request.Functions, fields.text("Functions", name))
	}
	if fields.err != nil {
		return newError(ErrInvalidField, "SharedLimit.%w", fields.err)
	}
	return plain(c.call(ctx, "QueueService/SetSharedLimit", request, new(pb.SetSharedLimitResponse), needsLevel6))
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
