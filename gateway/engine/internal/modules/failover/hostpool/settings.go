package hostpool

import (
	"fmt"
	"net/url"
	"strings"
	"time"
)

// Settings say what a pool does about failing hosts.
type Settings struct {
	Failover    Failover
	Retry       Retry
	HealthCheck HealthCheck
	// SideEffects says that no call is idempotent, whatever its method.
	SideEffects bool
}

// Failover says when a call goes to another host, and when a host is ejected for its calls.
type Failover struct {
	Off bool
	// ConnectTimeout is how long a host may take to connect while another one is left to try.
	// 0 is a share of the call's time.
	ConnectTimeout time.Duration
	// MaxErrors in a row eject a host that accepts connections. 0 is never.
	MaxErrors int64
}

// Retry says when a call that a host may have received is made again.
type Retry struct {
	Max      int // for each call; 0 is off
	Statuses []int
	Timeout  time.Duration // for the response's header; 0 is none
	Budget   float64       // retries for each call
}

// HealthCheck is a periodic request to each host.
type HealthCheck struct {
	Path                         string // empty is off
	Interval, Timeout            time.Duration
	Statuses                     []int // that pass; none is 2xx
	UnhealthyAfter, HealthyAfter int
}

// DefaultSettings returns the settings of a backend without blocks.
func DefaultSettings() Settings { return Settings{Failover: Failover{MaxErrors: 5}} }

// Block is the JSON form of one part of the settings.
type Block interface {
	// Apply sets its part of s, and calls fault for each key with an invalid value.
	Apply(s *Settings, fault func(key, want string))
	// Disable turns its part of s off.
	Disable(s *Settings)
}

// FailoverBlock is @failover.
type FailoverBlock struct {
	ConnectTimeout string `json:"connect_timeout"`
	MaxErrors      *int   `json:"max_errors"`
}

// Apply implements Block.
func (b *FailoverBlock) Apply(s *Settings, fault func(key, want string)) {
	r := reader(fault)
	s.Failover = Failover{
		ConnectTimeout: r.duration("connect_timeout", b.ConnectTimeout, 0, time.Millisecond),
		MaxErrors:      int64(r.number("max_errors", b.MaxErrors, int(DefaultSettings().Failover.MaxErrors), 0, 1000)),
	}
}

// Disable implements Block.
func (*FailoverBlock) Disable(s *Settings) { s.Failover = Failover{Off: true} }

// RetryBlock is @retry.
type RetryBlock struct {
	MaxRetries *int     `json:"max_retries"`
	Statuses   []int    `json:"statuses"`
	TryTimeout string   `json:"try_timeout"`
	Budget     *float64 `json:"budget"`
}

// Apply implements Block.
func (b *RetryBlock) Apply(s *Settings, fault func(key, want string)) {
	r := reader(fault)
	s.Retry = Retry{
		Max:      r.number("max_retries", b.MaxRetries, 2, 0, 10),
		Statuses: r.statuses(b.Statuses, 400),
		Timeout:  r.duration("try_timeout", b.TryTimeout, 0, time.Millisecond),
		Budget:   0.2,
	}
	if b.Statuses == nil {
		s.Retry.Statuses = []int{502, 503, 504}
	}
	if b.Budget != nil {
		s.Retry.Budget = *b.Budget
		if *b.Budget <= 0 || *b.Budget > 1 {
			fault("budget", "a fraction above 0 and at most 1, such as 0.2")
		}
	}
}

// Disable implements Block.
func (*RetryBlock) Disable(s *Settings) { s.Retry = Retry{} }

// HealthCheckBlock is @health_check.
type HealthCheckBlock struct {
	Path           string `json:"path"`
	Interval       string `json:"interval"`
	Timeout        string `json:"timeout"`
	Statuses       []int  `json:"statuses"`
	UnhealthyAfter *int   `json:"unhealthy_after"`
	HealthyAfter   *int   `json:"healthy_after"`
}

// Apply implements Block.
func (b *HealthCheckBlock) Apply(s *Settings, fault func(key, want string)) {
	if _, err := url.ParseRequestURI(b.Path); err != nil || !strings.HasPrefix(b.Path, "/") {
		fault("path", "a path that begins with a slash, such as /health")
	}
	r := reader(fault)
	s.HealthCheck = HealthCheck{
		Path:           b.Path,
		Interval:       r.duration("interval", b.Interval, 5*time.Second, 100*time.Millisecond),
		Timeout:        r.duration("timeout", b.Timeout, 2*time.Second, time.Millisecond),
		Statuses:       r.statuses(b.Statuses, 200),
		UnhealthyAfter: r.number("unhealthy_after", b.UnhealthyAfter, 2, 1, 100),
		HealthyAfter:   r.number("healthy_after", b.HealthyAfter, 2, 1, 100),
	}
}

// Disable implements Block.
func (*HealthCheckBlock) Disable(s *Settings) { s.HealthCheck = HealthCheck{} }

// reader checks the values of a block, and reports the invalid ones.
type reader func(key, want string)

func (fault reader) duration(key, text string, byDefault, least time.Duration) time.Duration {
	if text == "" {
		return byDefault
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < least {
		fault(key, fmt.Sprintf("a duration of at least %v, such as 500ms or 2s", least))
	}
	return d
}

func (fault reader) number(key string, n *int, byDefault, least, most int) int {
	if n == nil {
		return byDefault
	}
	if *n < least || *n > most {
		fault(key, fmt.Sprintf("a number from %d to %d", least, most))
	}
	return *n
}

func (fault reader) statuses(list []int, least int) []int {
	for i, status := range list {
		if status < least || status > 599 {
			fault(fmt.Sprintf("statuses/%d", i), fmt.Sprintf("a status from %d to 599", least))
		}
	}
	return list
}
