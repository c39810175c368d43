package authorizer

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowService answers after a second.
type slowService struct {
	calls  atomic.Int64
	status int
	header http.Header
}

func (s *slowService) RoundTrip(r *http.Request) (*http.Response, error) {
	s.calls.Add(1)
	select {
	case <-time.After(time.Second):
		return &http.Response{StatusCode: s.status, Header: s.header, Body: http.NoBody}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestCallsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowService{status: 200}
		c := &Client{transport: s, url: new(url.URL), timeout: time.Minute, cacheable: func(a *Answer) bool { return a.Status == 200 }}
		c.answers, _ = newAnswers()
		burst := func(what string, want int64) {
			var wg sync.WaitGroup
			for range 200 {
				wg.Go(func() {
					if _, err := c.Ask(t.Context(), Question{}, false); err != nil {
						t.Errorf("%s: %v", what, err)
					}
				})
			}
			wg.Wait()
			if got := s.calls.Swap(0); got != want {
				t.Errorf("%s: got %d calls; want %d", what, got, want)
			}
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		c.Ask(gone, Question{}, false)
		burst("the first client has left", 1)
		c.ttl = time.Minute
		burst("nothing is cached", 1)
		burst("cached", 0)
		time.Sleep(time.Minute)
		s.status, s.header = 302, http.Header{"Set-Cookie": {"state=1"}}
		burst("expired, and each gets a cookie", 200)
	})
}
