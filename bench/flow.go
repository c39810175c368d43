package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A flow is one kind of export, which each node sends once in each period.
type flow struct {
	to     []*server
	period time.Duration
	// isBurst says that all nodes send at the beginning of the period, as workers do. Their exports are then
	// made during the period before, so that making them does not stretch the burst.
	isBurst bool
	// export makes a node's next export, and returns the function that sends it.
	export func(node int) (func(*server) error, error)
}

// A schedule plays flows between two times. Like an agent, a node sends one export of a flow at a time.
type schedule struct {
	nodes      int
	begin, end time.Time
	warm       time.Time // the end of the warm-up

	making sync.Mutex // held while a flow makes an export

	mu      sync.Mutex
	slowest map[*server]time.Duration // from when an export was due until its response, after the warm-up
}

// play returns when all exports have been answered, or one has failed.
func (c *schedule) play(ctx context.Context, flows []flow) error {
	c.slowest = map[*server]time.Duration{}
	all, ctx := errgroup.WithContext(ctx)
	for _, f := range flows {
		if len(f.to) == 0 {
			continue
		}
		for node := range c.nodes {
			all.Go(func() error { return c.playNode(ctx, all, f, node) })
		}
	}
	return all.Wait()
}

// A dueExport is an export that waits for its time.
type dueExport struct {
	at   time.Time
	send func(*server) error
}

func (c *schedule) playNode(ctx context.Context, all *errgroup.Group, f flow, node int) error {
	// Each server has its own queue, so that a slow one does not delay the others. The queue stands for a
	// node's spool, so it outlasts the pauses that an overloaded manager asks for.
	const queueLength = 64

	queues := make([]chan dueExport, len(f.to))
	for i, s := range f.to {
		queues[i] = make(chan dueExport, queueLength)
		defer close(queues[i])
		all.Go(func() error { return c.deliver(ctx, s, queues[i]) })
	}
	makeAt := f.period * time.Duration(node) / time.Duration(c.nodes)
	if f.isBurst {
		makeAt -= f.period
	}
	for start := c.begin; start.Before(c.end); start = start.Add(f.period) {
		if err := sleep.For(ctx, time.Until(start.Add(makeAt))); err != nil {
			return err
		}
		c.making.Lock()
		send, err := f.export(node)
		c.making.Unlock()
		if err != nil {
			return err
		}
		for i, queue := range queues {
			select {
			case queue <- dueExport{start.Add(f.phase(node, c.nodes, i)), send}:
			default:
				return fmt.Errorf("%s is %d exports behind: use an idle machine, or fewer -nodes", f.to[i].name, queueLength)
			}
		}
	}
	return nil
}

// phase returns when in each period a node sends to the server with the given index.
func (f flow) phase(node, nodes, server int) time.Duration {
	gap := f.period / time.Duration(nodes)
	first := gap * time.Duration(node)
	if f.isBurst {
		gap /= 10 // A burst takes a tenth of the period.
		first = time.Duration(nodetiming.Lag(nodeName(node, 0)) * float64(f.period))
		if !f.to[server].ours { // A peer has no steps, so its burst need not compete with ours.
			first += f.period / 2
		}
	}
	// Rotate the order, because a later server finds the processor awake.
	turn := (server + node) % len(f.to)
	return first + gap*time.Duration(turn)/time.Duration(len(f.to))
}

func (c *schedule) deliver(ctx context.Context, s *server, queue <-chan dueExport) error {
	for e := range queue {
		if err := sleep.For(ctx, time.Until(e.at)); err != nil {
			return err
		}
		if err := e.send(s); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if e.at.Before(c.warm) {
			continue
		}
		c.mu.Lock()
		c.slowest[s] = max(c.slowest[s], time.Since(e.at))
		c.mu.Unlock()
	}
	return nil
}
