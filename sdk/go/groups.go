package gearmesh

import (
	"context"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// GroupConfig describes a group: a set of jobs with a common end. Jobs join it with [InGroup], and wait for it with [AfterGroup].
type GroupConfig struct {
	// ID identifies the group in its namespace. If a group with this id and configuration exists, CreateGroup returns it.
	// Default: a new id.
	ID string
	// Name is shown to people.
	Name string
	// ParentID names a group that contains this one.
	ParentID string
	// Keep stores the members and their results for as long as the group. [Assignment.Predecessors] needs this.
	Keep bool
	// FailFast cancels the other members at the first failure.
	FailFast bool
	// IdleTimeout is the time without an unfinished member after which an open group fails. Default: 1 h.
	IdleTimeout time.Duration
	// Retention is the time for which the group is stored after its end. Default: 1 day, or 7 days after a failure.
	Retention time.Duration
}

// GroupState is the state of a group.
type GroupState string

// A group ends when it is closed and all its members have ended. It then has one of the last three states.
const (
	GroupOpen      GroupState = "open"
	GroupClosed    GroupState = "closed"
	GroupSucceeded GroupState = "succeeded"
	GroupFailed    GroupState = "failed"
	GroupCancelled GroupState = "cancelled"
)

var groupStates = map[pb.GroupState]GroupState{
	pb.GroupState_GROUP_STATE_OPEN:      GroupOpen,
	pb.GroupState_GROUP_STATE_CLOSED:    GroupClosed,
	pb.GroupState_GROUP_STATE_SUCCEEDED: GroupSucceeded,
	pb.GroupState_GROUP_STATE_FAILED:    GroupFailed,
	pb.GroupState_GROUP_STATE_CANCELLED: GroupCancelled,
}

// GroupInfo is the state of a group at one moment.
type GroupInfo struct {
	ID    string
	Name  string
	State GroupState
	// Jobs counts all members, including those of nested groups. It is the sum of the other numbers.
	Jobs, Unfinished, Succeeded, Failed, Skipped, NotNeeded int
	// Retrying counts the unfinished members with a failed attempt.
	Retrying int
}

// CreateGroup creates an open group.
func (c *Client) CreateGroup(ctx context.Context, config GroupConfig) (*GroupInfo, error) {
	if config.ID == "" {
		config.ID = c.ids.next()
	}
	var fields converter
	request := &pb.CreateGroupRequest{
		Namespace:   c.pool.namespace,
		GroupId:     fields.text("ID", config.ID),
		Name:        fields.text("Name", config.Name),
		ParentId:    fields.text("ParentID", config.ParentID),
		Keep:        config.Keep,
		FailFast:    config.FailFast,
		IdleTimeout: fields.duration("IdleTimeout", config.IdleTimeout),
		Retention:   fields.duration("Retention", config.Retention),
	}
	if fields.err != nil {
		return nil, newError(ErrInvalidField, "GroupConfig.%w", fields.err)
	}
	return c.changeGroup(ctx, "CreateGroup", request)
}

// CloseGroup lets a group end with its last member. Until then, it accepts further members, for example from its handlers. Call
// it only after the submissions of the members have succeeded.
func (c *Client) CloseGroup(ctx context.Context, id string) (*GroupInfo, error) {
	return c.changeGroup(ctx, "CloseGroup", &pb.CloseGroupRequest{Namespace: c.pool.namespace, GroupId: id})
}

// CancelGroup closes a group and its nested groups, and cancels their members. The clean-up still runs: the members that wait
// for a failure or for any end within the group, and the members after those.
func (c *Client) CancelGroup(ctx context.Context, id string) (*GroupInfo, error) {
	request, group := &pb.WindDownGroupRequest{Namespace: c.pool.namespace, GroupId: id}, new(pb.Group)
	if err := c.call(ctx, "GroupService/WindDownGroup", request, group); err != nil {
		return nil, err
	}
	return groupOf(group), nil
}

// CancelGroupAndCleanUp is the same as [Client.CancelGroup].
func (c *Client) CancelGroupAndCleanUp(ctx context.Context, id string) (*GroupInfo, error) {
	return c.CancelGroup(ctx, id)
}

// CancelGroupWithoutCleanUp is like [Client.CancelGroup], but also cancels the clean-up.
func (c *Client) CancelGroupWithoutCleanUp(ctx context.Context, id string) (*GroupInfo, error) {
	return c.changeGroup(ctx, "CancelGroup", &pb.CancelGroupRequest{Namespace: c.pool.namespace, GroupId: id, CleanUp: new(bool)})
}

// Group reads a group.
func (c *Client) Group(ctx context.Context, id string) (*GroupInfo, error) {
	request, group := &pb.GetGroupRequest{Namespace: c.pool.namespace, GroupId: id}, new(pb.Group)
	if err := c.read(ctx, "GroupService/GetGroup", request, group); err != nil {
		return nil, err
	}
	return groupOf(group), nil
}

// WaitGroup returns a group when it has ended, also if it has failed. It reads the group at least once a second.
func (c *Client) WaitGroup(ctx context.Context, id string) (group *GroupInfo, err error) {
	for group, err = range c.WatchGroup(ctx, id) {
	}
	return group, err
}

// WatchGroup yields a group at once, whenever a read shows a change, and finally at its end. An error ends the sequence.
func (c *Client) WatchGroup(ctx context.Context, id string) iter.Seq2[*GroupInfo, error] {
	return func(yield func(*GroupInfo, error) bool) {
		var shown GroupInfo
		for pause := 10 * time.Millisecond; ; pause = min(time.Second, pause*3/2) {
			group, err := c.Group(ctx, id)
			if err != nil || group.State != GroupOpen && group.State != GroupClosed {
				yield(group, err)
				return
			}
			if *group != shown {
				shown = *group
				if !yield(group, nil) {
					return
				}
			}
			sleep(ctx, pause)
		}
	}
}

func (c *Client) changeGroup(ctx context.Context, method string, request proto.Message) (*GroupInfo, error) {
	group := new(pb.Group)
	if err := c.call(ctx, "GroupService/"+method, request, group); err != nil {
		return nil, err
	}
	return groupOf(group), nil
}

func groupOf(group *pb.Group) *GroupInfo {
	counts := group.Counts
	return &GroupInfo{
		ID:         group.Id,
		Name:       group.Name,
		State:      groupStates[group.State],
		Jobs:       int(counts.GetJobs()),
		Unfinished: int(counts.GetLive()),
		Succeeded:  int(counts.GetSucceeded()),
		Failed:     int(counts.GetFailed()),
		Skipped:    int(counts.GetSkipped()),
		NotNeeded:  int(counts.GetNotNeeded()),
		Retrying:   int(group.Retrying),
	}
}
