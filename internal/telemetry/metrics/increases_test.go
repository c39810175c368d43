package metrics

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
)

func TestIncreases(t *testing.T) {
	s := openStore(t)
	since := now.Add(-10 * time.Minute)
	type sample struct {
		at int // seconds after since; the range ends at 60
		v  float64
	}
	for i, c := range []struct {
		name    string
		samples []sample
		want    string
	}{
		{"steady", []sample{{-10, 5}, {0, 7}, {30, 9}, {60, 12}, {61, 99}}, "[by 5 first 0]"},
		{"new", []sample{{20, 4}, {30, 9}}, "[by 5 first 4]"},
		{"after a long pause", []sample{{-300, 1}, {20, 4}, {30, 9}}, "[by 5 first 4]"},
		{"reset twice", []sample{{-5, 10}, {10, 2}, {20, 6}, {30, 1}}, "[by 7 first 0]"},
		{"reset before the range", []sample{{-20, 10}, {-5, 2}, {10, 3}}, "[by 1 first 0]"},
		{"stale in between", []sample{{-5, 2}, {10, staleNaN}, {20, 6}, {30, staleNaN}}, "[by 4 first 0]"},
		{"ended before the range", []sample{{-5, 2}, {10, staleNaN}}, "[]"},
		{"late", []sample{{30, 9}, {-5, 2}, {10, 4}}, "[by 7 first 0]"},
	} {
		counter, native := fmt.Sprint("c", i), fmt.Sprint("h", i)
		for _, p := range c.samples {
			at, h := since.Add(time.Duration(p.at)*time.Second).UnixMilli(), staleHistogram()
			if p.v >= 0 {
				h = &histogram.Histogram{Count: uint64(p.v), ZeroCount: uint64(p.v)}
			}
			b := s.Batch()
			err := errors.Join(b.AppendFloat(s.Series(labels.FromStrings(nameLabel, counter)), at, p.v),
				b.AppendHistogram(s.Series(labels.FromStrings(nameLabel, native)), at, h), b.Commit())
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, selector := range []string{counter, native + "_count"} {
			list, err := s.Increases(t.Context(), selector, since, since.Add(time.Minute))
			var got []string
			for _, inc := range list {
				got = append(got, fmt.Sprint("by ", inc.By, " first ", inc.First))
			}
			if err != nil || fmt.Sprint(got) != c.want {
				t.Errorf("%s, %s: got %v, %v; want %s", c.name, selector, got, err, c.want)
			}
		}
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Increases(canceled, "c0", since, now); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: got %v", err)
	}
	if _, err := s.Increases(t.Context(), "c0{", since, now); err == nil {
		t.Error("got no error for a malformed selector")
	}
}
