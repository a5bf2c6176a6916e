package gearmesh

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const rowBytesMax = 16 << 20

var (
	traceparentForm = regexp.MustCompile(`^([0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2})?$`)
	idForm          = regexp.MustCompile(`^[0-7][0-9A-HJKMNP-TV-Za-hjkmnp-tv-z]{25}$`)
)

// object is a part of the column options.
type object map[string]any

// compact removes the zero values.
func (o object) compact() object {
	maps.DeleteFunc(o, func(_ string, value any) bool { return reflect.ValueOf(value).IsZero() })
	if len(o) == 0 {
		return nil
	}
	return o
}

// row returns the values for the table of the outbox. A node sees the row only after the commit, so this repeats those checks of
// a node that depend on neither its state nor its settings.
func (s *Submission) row() ([]any, error) {
	if _, err := s.spec(); err != nil {
		return nil, err
	}
	var c converter
	c.name("Function", s.Function, true)
	c.name("Key", s.Key, false)
	c.need(s.ID == "", "ID", "none, because the relay sets it; use IdempotencyKey")
	c.need(traceparentForm.MatchString(s.Traceparent), "Traceparent", "the form of W3C")
	c.need(s.Delay == 0 || s.At.IsZero(), "Delay", "either this option or At")
	var metadata strings.Builder
	for name, value := range s.Metadata {
		metadata.WriteString(c.name("Metadata", name, true) + value)
	}
	c.limited("Metadata", metadata.String(), 8<<10)
	options := object{
		"longRetry":     true,
		"contentType":   c.name("ContentType", s.Payload.ContentType, false),
		"metadata":      s.Metadata,
		"priority":      map[PriorityLevel]string{High: "high", Low: "low"}[s.Priority],
		"runAt":         c.moment("At", s.At),
		"delayMs":       c.milliseconds("Delay", s.Delay, 10*delayMax),
		"startDeadline": c.moment("StartDeadline", s.StartDeadline),
		"runTimeoutMs":  c.milliseconds("RunTimeout", s.RunTimeout, delayMax),
		"traceparent":   s.Traceparent,
		"groupId":       c.name("GroupID", s.GroupID, false),
		"uniqueKey":     c.limited("Unique.Key", s.Unique.Key, 1<<10),
		"unique":        c.uniqueOption(s),
		"retry":         c.retryOption(s.Retry),
		"after":         c.afterOption(s.After),
	}.compact()
	if s.Retention != nil {
		options["resultRetentionMs"] = c.milliseconds("Retention", *s.Retention, delayMax)
	}
	encoded, err := json.Marshal(options)
	c.fail(err)
	data := s.Payload.Data
	c.need(len(data)+len(encoded) <= rowBytesMax, "input", "at most 16 MiB in a row of the outbox; use Submit")
	if c.err != nil {
		return nil, newError(ErrInvalidField, "%s: %w", s.Function, c.err)
	}
	if s.Payload.ContentType == "application/json" && utf8.Valid(data) && json.Valid(data) {
		return []any{s.Function, s.Key, string(data), "", string(encoded)}, nil
	}
	return []any{s.Function, s.Key, "", base64.StdEncoding.EncodeToString(data), string(encoded)}, nil
}

func (c *converter) retryOption(p RetryPolicy) object {
	c.need(p.Attempts <= 10_000, "Retry.Attempts", "at most 10000")
	c.need(p.MaxBackoff == 0 || p.MaxBackoff >= p.InitialBackoff, "Retry.MaxBackoff", "at least InitialBackoff")
	c.need(p.Multiplier == 0 || p.Multiplier >= 1 && p.Multiplier <= 1000, "Retry.Multiplier", "1 to 1000")
	c.need(p.Jitter <= 1, "Retry.Jitter", "at most 1")
	option := object{
		"maxAttempts":      p.Attempts,
		"atMostOnce":       p.AtMostOnce,
		"initialBackoffMs": c.milliseconds("Retry.InitialBackoff", p.InitialBackoff, delayMax),
		"maxBackoffMs":     c.milliseconds("Retry.MaxBackoff", p.MaxBackoff, delayMax),
		"multiplier":       p.Multiplier,
	}
	if p.Jitter != 0 {
		option["jitter"] = new(max(0, p.Jitter))
	}
	return option.compact()
}

func (c *converter) uniqueOption(s *Submission) object {
	rule := s.Unique
	c.need(rule.Key != "" || rule == UniqueRule{}, "Unique.Key", "a string that is not empty")
	c.need(!rule.OnlyWaiting || len(s.After) == 0, "After", "neither Debounce nor Unique.OnlyWaiting")
	c.need(rule.MaxDelay == 0 || rule.Replace && rule.MaxDelay >= s.Delay, "Unique.MaxDelay", "Replace, and at least Delay")
	c.need(rule.Window == 0 || !rule.Replace && !rule.OnlyWaiting, "Unique.Window", "neither Replace nor OnlyWaiting")
	c.need(rule.Window != 0 || !rule.WindowFromEnd, "Unique.WindowFromEnd", "a Window")
	option := object{
		"replace":    rule.Replace,
		"maxDelayMs": c.milliseconds("Unique.MaxDelay", rule.MaxDelay, 10*delayMax),
		"windowMs":   c.milliseconds("Unique.Window", rule.Window, delayMax),
		"fromEnd":    rule.WindowFromEnd,
	}
	if rule.OnlyWaiting {
		option["scope"] = "waiting"
	}
	return option.compact()
}

func (c *converter) afterOption(conditions []Condition) (option []object) {
	c.need(len(conditions) <= 100, "After", "at most 100 conditions")
	for _, one := range conditions {
		c.need(idForm.MatchString(one.JobID) && one.GroupID == "" || one.JobID == "" && one.GroupID != "", "After", "the id of a job or a group")
		on := [...]string{OnSuccess: "succeeded", OnEnd: "ended", OnFailure: "failed", OnEach: "each", OnUndo: "undo"}[one.On]
		option = append(option, object{"jobId": one.JobID, "groupId": c.name("After", one.GroupID, false), "on": on}.compact())
	}
	return option
}

func (c *converter) need(met bool, field, expected string) {
	if !met {
		c.fail(fmt.Errorf("%s: expected %s", field, expected))
	}
}

// limited also rejects NUL, which PostgreSQL cannot store.
func (c *converter) limited(field, text string, bytesMax int) string {
	if len(text) > bytesMax || strings.ContainsRune(text, 0) {
		c.fail(fmt.Errorf("%s: expected at most %d bytes, without NUL", field, bytesMax))
	}
	return text
}

func (c *converter) name(field, name string, required bool) string {
	c.need(name != "" || !required, field, "a name that is not empty")
	c.need(!strings.ContainsFunc(name, unicode.IsControl), field, "no control characters")
	return c.limited(field, name, 255)
}

// milliseconds rounds up, as a node does.
func (c *converter) milliseconds(field string, d, limit time.Duration) int64 {
	if d > limit {
		c.fail(fmt.Errorf("%s: expected at most %v, not %v", field, limit, d))
	}
	return (d + time.Millisecond - 1).Milliseconds()
}

func (c *converter) moment(field string, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	t = t.UTC()
	c.need(t.Year() >= 1 && t.Year() <= 9999, field, "a year from 1 to 9999")
	return t.Format(time.RFC3339Nano)
}
