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
	// inherited, if not nil, stays in use. Those in replace are stopped once another
	// process serves.
	takeOver(ctx context.Context, own []byte) (inherited *process.Process, replace []*process.Process, err error)
	// prepare merges and resolves a configuration for this node. Number 0 is the node's
	// own file.
	prepare(own []byte, c config) (*prepared, error)
	// check validates a configuration before anything is changed.
	check(ctx context.Context, next *prepared) error
	// launch starts a process, which serves once it has applied next. If two processes
	// cannot run side by side, it stops old first. On success, the caller must call finish
	// with whether the process ended up serving.
	launch(ctx context.Context, next, current *prepared, old *process.Process, o orders) (p *process.Process, finish func(serves bool), err error)
	// sideBySide reports whether two processes can serve at the same time. If not,
	// nothing serves from the end of one to the start of the next.
	sideBySide() bool
	// restarts reports whether each new configuration takes a new process.
	restarts() bool
	// reread returns the node's own file as it is now, and whether a new process is needed
	// even if nothing has changed. It returns errUnchanged if there is nothing to do.
	reread(current *prepared) (own []byte, renew bool, err error)
	// saveOwn stores the node's own file after it has been accepted.
	saveOwn(own []byte)
	// outdated reports, once, that the program on disk is newer than what runs.
	outdated(now time.Time) bool
	// failureThreshold is the number of consecutive failed probes after which the process is
	// killed. 0 means never.
	failureThreshold() int
	// shutdownWait returns the drain timeout that a configuration sets, or 0.
	shutdownWait(c *prepared) time.Duration
	// port returns the traffic port.
	port() int
	// closePort is called before the last process is stopped, so that the port closes when that stops accepting.
	closePort()
	// close releases the sockets that outlive single processes.
	close()
}

// errUnchanged is returned by reread when the file holds what the agent wrote.
var errUnchanged = errors.New("the file contains what the agent wrote")
