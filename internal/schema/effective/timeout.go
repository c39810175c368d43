package effective

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// A Timeout is the time that an endpoint has for a complete response.
type Timeout struct {
	// Key names the setting that decides it.
	Key   string
	Limit time.Duration
	// IsInherited is set if a key of the service decides it, or that key's default.
	IsInherited bool
}

// Lura gives merges and concurrent calls these percentages of an endpoint's timeout.
const (
	mergePercent      = 85
	concurrentPercent = 75
)

var streamEncodings = []string{"sse", "ndjson", "eventstream", "streaming"}

// Timeout returns the shortest of the times that bound a request.
func (e *Endpoint) Timeout() Timeout {
	whole := e.Config.Timeout
	t := Timeout{Key: "timeout", Limit: whole, IsInherited: e.Keys["timeout"] == nil}
	shorten := func(key string, limit time.Duration, isInherited bool) {
		if limit > 0 && limit < t.Limit {
			t = Timeout{key, limit, isInherited}
		}
	}

	calls := len(slices.DeleteFunc(slices.Clone(e.Config.Backend), routing.IsShadow))
	strategy := routing.ProxySetting(e.Config.ExtraConfig, "strategy")
	if calls > 1 && strategy != "fallback" {
		shorten("merge timeout (85 % of timeout)", whole/100*mergePercent, t.IsInherited)
	}
	// The other times bound one call, so they add up over the calls that follow each other.
	steps := time.Duration(1)
	isSequential := strategy == nil && routing.ProxySetting(e.Config.ExtraConfig, "sequential") == true
	if isSequential || strategy == "sequential" || strategy == "fallback" {
		steps = time.Duration(max(calls, 1))
	}
	if e.Config.ConcurrentCalls > 1 {
		shorten("timeout for concurrent_calls (75 % of timeout)", steps*(whole/100*concurrentPercent), t.IsInherited)
	}
	isStream := slices.Contains(streamEncodings, e.Config.OutputEncoding) || e.Blocks["websocket"] != nil
	if !isStream {
		shorten("response_header_timeout", steps*e.file.service.ResponseHeaderTimeout, true)
	}
	shorten("write_timeout", e.file.service.WriteTimeout, true)
	return t
}
