package metrics

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle"
)

func TestDiscardedSeriesAreForgottenWhenIdle(t *testing.T) {
	s, err := Open(Options{Dir: t.TempDir(), Discard: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	series, err := s.table.intern(&Series{}, labels.FromStrings(nameLabel, "a"), s.table.ownerOf(binnacle.Origin{Managed: true}, "n"))
	if err != nil {
		t.Fatal(err)
	}
	if err := series.appendFloat(s.appender(t.Context(), false), 1, 1, storage.AppendV2Options{}); err != nil {
		t.Fatal(err)
	}
	for _, idle := range []time.Duration{time.Minute, time.Hour, 3 * time.Hour} {
		s.sweep(time.Now().Add(idle))
		if got, want := len(s.Senders()) == 0, idle > discardIdle; got != want {
			t.Errorf("idle for %v: forgotten is %v; want %v", idle, got, want)
		}
	}
}
