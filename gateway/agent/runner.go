package agent

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent/process"
)

// runner starts the processes that an agent supervises: our own worker (workerRunner)
// or any other program (programRunner). The supervisor decides when, and only its
// goroutine calls these methods.
type runner interface {
	// takeOver finds the processes of an earlier agent and prepares the first start.
	// direct, if not nil, stays in use. Those in replace end once another process serves.
	takeOver(ctx context.Context, own []byte) (direct *process.Process, replace []*process.Process, err error)
	// prepare merges and resolves a configuration for this node. Number 0 is the node's
	// own file.
	prepare(own []byte, c config) (*prepared, error)
	// check validates a configuration before anything is changed.
	check(ctx context.Context, next *prepared) error
	// launch starts a process for next, which serves once it has applied it. What
	// cannot run beside old stops old first. settle, not nil without an error, is
	// called with whether the process came to serve.
	launch(ctx context.Context, next, current *prepared, old *process.Process, o orders) (p *process.Process, settle func(serves bool), err error)
	// sideBySide reports whether two processes can serve at the same time. If not,
	// nothing serves from the end of one to the start of the next.
	sideBySide() bool
	// restarts reports whether each new configuration takes a new process.
	restarts() bool
	// reread returns the node's own file as it is now, and whether it takes a new
	// process also where nothing has changed; errSame when there is nothing to do.
	reread(current *prepared) (own []byte, renew bool, err error)
	// keepOwn keeps the own file that runs now.
	keepOwn(own []byte)
	// outdated reports, once, that the program on disk is newer than what runs.
	outdated(now time.Time) bool
	// patience is how many probes in a row may fail before the process is ended;
	// 0 leaves it alone.
	patience() int
	// shutdownWait returns the drain timeout that a configuration sets, or 0.
	shutdownWait(c *prepared) time.Duration
	// port is where the traffic comes in.
	port() int
	// close releases the sockets that outlive single processes.
	close()
}

// errSame is returned by reread when the file holds what the agent wrote.
var errSame = errors.New("the file holds what the agent wrote")
