package audit

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
)

// dropOldest deletes files while the log has over keep bytes. Records of anonymous calls
// do not count, so they cannot displace others. The caller holds mu.
func (l *Log) dropOldest() {
	excess := int64(len(l.files))*fileBytes - l.keep
	if excess <= 0 {
		return
	}
	for _, first := range l.files[:len(l.files)-1] {
		excess -= l.anonymousBytes(first)
	}
	for excess > 0 && len(l.files) > 2 {
		oldest := l.files[0]
		if err := os.Remove(l.path(oldest)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.log.Warn("could not delete the oldest audit log file", "err", err)
			return
		}
		excess -= fileBytes - l.anonymous[oldest]
		delete(l.anonymous, oldest)
		l.files = l.files[1:]
	}
}

// anonymousBytes returns how much of a finished file is due to anonymous calls. It reads
// each file once. The caller holds mu.
func (l *Log) anonymousBytes(first uint64) int64 {
	if n, ok := l.anonymous[first]; ok {
		return n
	}
	b, err := os.ReadFile(l.path(first))
	if err != nil {
		l.log.Warn("could not determine the size of an audit log file", "err", err)
		return 0
	}
	var n int64
	for line := range bytes.Lines(b) {
		if isAnonymous(line) {
			n += int64(len(line))
		}
	}
	l.anonymous[first] = n
	return n
}

// isAnonymous reports whether line records a call without a login that failed or
// needed no role. Decoding a full log would take many seconds. A caller's text cannot
// imitate a key, because JSON escapes its quotes.
func isAnonymous(line []byte) bool {
	has := func(s string) bool { return bytes.Contains(line, []byte(s)) }
	return !has(`"token":`) && !has(`"session":`) && (has(`"status":4`) || has(`"status":5`) || has(`"role":"nobody"`))
}

// overfull reports whether anonymous calls have grown the log by over a quarter of keep.
func (l *Log) overfull() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.files))*fileBytes > l.keep+l.keep/4
}
