// Package pagerduty stands in for PagerDuty's Events API v2 in tests. It enforces the required fields,
// their lengths and the rate of events.
package pagerduty

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// Key is the only integration key that is accepted.
	Key = "0123456789abcdef0123456789abcdef"
	// PerMinute is how many events are taken in any minute.
	PerMinute = 120
)

// Event is the body of a request.
type Event struct {
	RoutingKey string `json:"routing_key"`
	Action     string `json:"event_action"`
	DedupKey   string `json:"dedup_key"`
	Payload    struct {
		Summary, Source, Severity string
		Timestamp                 time.Time
	}
	Links []struct{ Href string }
}

func (e Event) valid() bool {
	p := e.Payload
	triggers := e.Action == "trigger" && p.Summary != "" && p.Source != "" && slices.Contains([]string{"critical", "error", "warning", "info"}, p.Severity)
	follows := (e.Action == "acknowledge" || e.Action == "resolve") && e.DedupKey != ""
	return e.RoutingKey == Key && len(e.DedupKey) <= 255 && len(p.Summary) <= 1024 && (triggers || follows)
}

// Service is an http.Handler. Its zero value is ready for use.
type Service struct {
	mu       sync.Mutex
	events   []Event
	recent   []time.Time
	statuses [600]int
}

func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e Event
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 512_000)).Decode(&e)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = slices.DeleteFunc(s.recent, func(t time.Time) bool { return time.Since(t) >= time.Minute })
	status := http.StatusAccepted
	switch {
	case err != nil || !e.valid():
		status = http.StatusBadRequest
	case len(s.recent) >= PerMinute:
		status = http.StatusTooManyRequests
	default:
		s.events, s.recent = append(s.events, e), append(s.recent, time.Now())
	}
	s.statuses[status]++
	w.WriteHeader(status)
}

// UseUp counts n events of another sender against the rate.
func (s *Service) UseUp(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = append(s.recent, slices.Repeat([]time.Time{time.Now()}, n)...)
}

// Events returns those that were taken.
func (s *Service) Events() []Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.events)
}

// Answered counts the responses with a status.
func (s *Service) Answered(status int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statuses[status]
}
