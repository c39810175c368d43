package agent

import (
	"errors"
	"os/exec"
	"regexp"
	"syscall"
	"time"
)

// allocationFailure matches the crash of a Go program that the kernel refused memory.
// The crash file of a worker lacks the runtime's message, so the pattern also matches
// the functions that throw it. The collector's span queue does not check its allocation,
// and faults instead.
var allocationFailure = regexp.MustCompile(`fatal error: (runtime: )?(out of memory|cannot allocate memory)|` +
	`SIGSEGV(.*\n){1,10}runtime\.\(\*spanQueue\)\.(tryDrain|drain)\(|` +
	`runtime\.throw\(.*\n.*\nruntime\.(sysMapOS|sysUsedOS|newosproc|persistentalloc1|stackalloc|stackpoolalloc|getempty|newArenaMayUnlock|\(\*(mcache|mheap|pageAlloc)\)\.\w+)\(`)

// outOfMemory reports whether a process ended, or did not start, for lack of memory.
// SIGKILL counts as that: the kernel and systemd-oomd leave no other trace.
func outOfMemory(cause error) bool {
	if exit := new(exec.ExitError); errors.As(cause, &exit) {
		if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signal() == syscall.SIGKILL {
			return true
		}
	}
	return errors.Is(cause, syscall.ENOMEM) || allocationFailure.MatchString(cause.Error())
}

// excuseOutOfMemory records an end for lack of memory. If the configuration has served
// before, it schedules the next start and reports true. Clients can exhaust a worker's
// memory, so this must not bring back an older revision, which may protect less.
func (s *supervisor) excuseOutOfMemory(c config, cause error) bool {
	if !outOfMemory(cause) {
		return false
	}
	now := time.Now()
	s.outOfMemory = append(s.outOfMemory[max(len(s.outOfMemory)-2, 0):], now) // three ends make the delay a second
	if !s.ledger.proven(c.ref) {
		return false
	}
	s.log.Error("the worker ran out of memory or was killed; keeping its revision", "revision", c.ref.Number)
	s.startAt = now.Add(restartDelay(s.outOfMemory, now))
	return true
}
