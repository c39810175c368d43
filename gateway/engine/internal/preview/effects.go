package preview

import (
	"net/http"
	"slices"
	"sync"

	"golang.org/x/time/rate"
)

const skipEffects = "a repeated GET was refused, so it seems to change something and is not sent again; mark its backend with @side_effects"

// liveCalls paces the calls that are really sent, and stops those that turn out to have effects.
// It is safe for concurrent use.
type liveCalls struct {
	*rate.Limiter
	stopped sync.Map // the names of endpoints
}

// judge looks at the status of a call c of the sample s. If the very same call was served a moment
// ago and is refused now, the first one has used something up.
func (l *liveCalls) judge(s *sample, c *call, status int) {
	refused := status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
	if refused && slices.ContainsFunc(s.Calls, func(was *call) bool {
		return was.Status >= http.StatusOK && was.Status < http.StatusBadRequest && len(diffCall(was, c)) == 0
	}) {
		l.stopped.Store(s.Endpoint, true)
	}
}

// hasEffects reports whether the calls of an endpoint must not be sent any more.
func (l *liveCalls) hasEffects(endpoint string) bool {
	_, stopped := l.stopped.Load(endpoint)
	return stopped
}
