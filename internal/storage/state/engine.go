package state

import "context"

// Engine is the storage backend of a Store. Its keys include those that begin with
// Reserved. It publishes each commit to its Feed once, in order, and returns this
// package's errors.
type Engine interface {
	Get(ctx context.Context, key string) (KV, error)
	// Scan calls fn for each key in [from, end), in order, as of one moment.
	Scan(ctx context.Context, from, end string, fn func(KV) error) error
	// Commit does all of ops if all of conds hold, exactly once, and returns the
	// version that all keys written have.
	Commit(ctx context.Context, conds []Cond, ops []Op) (int64, error)
	Close() error
}

// Replicated is an Engine that several managers share, and whose Feed may lag
// behind the commits.
type Replicated interface {
	Engine
	// Head returns the version of the newest commit, as a quorum knows it.
	Head(ctx context.Context) (int64, error)
	// HasQuorum reports whether a quorum answered in the last few seconds.
	HasQuorum() bool
}

// Feed receives an engine's commits. It never blocks.
type Feed interface {
	// Publish delivers the changes of one or more commits. The engine may reuse the
	// slice and the values.
	Publish([]Change)
	// Resync says that changes are missing.
	Resync()
}

// Reserved is the prefix of the keys that this package and the engines use. Callers'
// keys are in the range [FirstKey, Reserved).
const (
	FirstKey = "\x00"
	Reserved = "~"
)
