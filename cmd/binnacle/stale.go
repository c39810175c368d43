package main

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/api"
)

// staleWarner warns once if a manager says that its response may be out of date.
type staleWarner struct {
	next http.RoundTripper
	out  io.Writer
	once sync.Once
}

// warningOfStale returns a client like hc, which may be nil, that writes such a warning to out.
func warningOfStale(hc *http.Client, out io.Writer) *http.Client {
	c := *cmp.Or(hc, http.DefaultClient)
	c.Transport = &staleWarner{next: cmp.Or(c.Transport, http.DefaultTransport), out: out}
	return &c
}

// RoundTrip implements http.RoundTripper.
func (s *staleWarner) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := s.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	if since := resp.Header.Get(api.HeaderStale); since != "" {
		s.once.Do(func() {
			printf(s.out, "warning: this manager has been cut off from its group since %s, so the output may be out of date\n", since)
		})
	} else if times := resp.Header.Values("Binnacle-Incomplete"); len(times) > 0 {
		s.once.Do(func() { printf(s.out, "warning: no manager has the data for %s\n", strings.Join(times, ", ")) })
	}
	return resp, nil
}
