package metrics

import (
	"testing"
	"time"
)

func reopen(t *testing.T, s *Store) *Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return openStore(t, func(o *Options) { o.Dir = s.opts.Dir })
}

// Released workers can send a point that began while its export was collected.
func TestStartAfterFirstSampleIsNoReset(t *testing.T) {
	s := openStore(t)
	for i := range 2 {
		md, ms := gateway("n-1")
		counter(ms, "calls", now.Add(-time.Second+time.Millisecond), now.Add(time.Duration(i-1)*time.Second), 1)
		write(t, s, node1, md)
	}
	wantQuery(t, s, `sum(resets(calls_total[1m]))`, now, "{} 0")
}
