package redislimit

import (
	_ "embed"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed count.lua
var countSource string

var count = redis.NewScript(countSource)

// keptLonger is how long a count outlasts its window, for nodes whose clocks are behind.
const keptLonger = time.Minute

// A Window is the period of one count, and its limit.
type Window struct {
	Unit       string
	Start, End time.Time
	Amount     int64
}

// An Op is an operation on counts. count.lua explains each.
type Op string

// The operations.
const (
	Take  Op = "take"
	Add   Op = "add"
	Reset Op = "reset"
	Read  Op = "read"
)

// Counter keeps the counts of one quota. It is safe for concurrent use.
type Counter struct {
	caller
	name string
}

// Counter returns the quota called name. Counters with equal names share their counts.
func (c *Conn) Counter(name string) *Counter { return &Counter{newCaller(c), name} }

// Do applies op to all windows of a client at once, and returns their counts as they were. That of a
// window without any charge is -1. Do returns within the connection's timeout, which each window
// has to itself while a cluster moves them.
func (c *Counter) Do(op Op, n int64, namespace, tier, client string, windows []Window) (was []int64, err error) {
	// The start of a window is part of its key, so nodes need not agree on the time.
	prefix := "binnacle:quota:{" + digest(digest(namespace, c.name), digest(tier, client)) + "}:"
	keys, args := make([]string, len(windows)), append(make([]any, 0, 2+2*len(windows)), string(op), n)
	for i, w := range windows {
		keys[i] = prefix + w.Unit + ":" + strconv.FormatInt(w.Start.Unix(), 10)
		args = append(args, w.Amount, (max(time.Until(w.End), 0) + keptLonger).Milliseconds())
	}
	err = c.call(count, keys, args, func(result *redis.Cmd) (err error) {
		if was, err = result.Int64Slice(); err == nil && len(was) != len(keys) {
			err = fmt.Errorf("the script returned %d counts for %d windows", len(was), len(keys))
		}
		return err
	})
	if len(windows) > 1 && isMigrating(err) {
		return c.doEach(op, n, namespace, tier, client, windows)
	}
	if err != nil {
		return nil, fmt.Errorf("the quota could not use Redis: %w", err)
	}
	return was, nil
}

// doEach is Do for one window after the other, since a cluster serves only single keys of a slot
// that it moves. If one window is used up or fails, the others get back what was taken.
func (c *Counter) doEach(op Op, n int64, namespace, tier, client string, windows []Window) (was []int64, _ error) {
	for i, w := range windows {
		one, err := c.Do(op, n, namespace, tier, client, windows[i:i+1])
		if op == Take && (err != nil || max(one[0], 0) >= w.Amount) {
			op = Read
			_, _ = c.doEach(Add, -n, namespace, tier, client, windows[:i]) // the connection logs a failure
		}
		if err != nil {
			return nil, err
		}
		was = append(was, one[0])
	}
	return was, nil
}
