package agent

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// upgradeSettle is how long a changed program must stay as it is before a
// worker is started from it: package managers put files in place by renaming,
// but a copy grows for a while.
const upgradeSettle = 3 * time.Second

// programFile identifies one version of a binary.
type programFile struct {
	device, inode uint64
	size          int64
	modified      int64 // Unix nanoseconds
}

// programFileOf identifies a command's binary. It returns the zero value if there is
// none.
func programFileOf(command string) programFile {
	path, err := exec.LookPath(command)
	if err != nil {
		return programFile{}
	}
	fi, err := os.Stat(path)
	if err != nil {
		return programFile{}
	}
	b := programFile{size: fi.Size(), modified: fi.ModTime().UnixNano()}
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		b.device, b.inode = uint64(st.Dev), st.Ino
	}
	return b
}

// upgrade watches the program that workers are started from.
type upgrade struct {
	runs  programFile // the version that was last started or tried
	seen  programFile // the version on disk at the last check
	since time.Time   // when it was first seen
}

// due reports whether the binary has changed and then stayed the same for upgradeSettle.
func (u *upgrade) due(now programFile, at time.Time) bool {
	if now != u.seen {
		u.seen, u.since = now, at
	}
	return now != u.runs && now != programFile{} && at.Sub(u.since) >= upgradeSettle
}

// upgradeWorker replaces the worker when its binary has changed. The agent itself is
// upgraded only by a restart.
func (s *supervisor) upgradeWorker(ctx context.Context) {
	if s.worker == nil || s.run == nil || !s.runner.outdated(time.Now()) {
		return
	}
	err := s.respawn(ctx)
	switch {
	case err == nil:
		s.a.metric(`binnacle_agent_worker_upgrades_total{result="ok"}`).Inc()
	case ctx.Err() == nil:
		s.a.metric(`binnacle_agent_worker_upgrades_total{result="failed"}`).Inc()
		s.log.Error("could not start a worker from the new binary; the old worker keeps serving", "err", err)
	}
}
