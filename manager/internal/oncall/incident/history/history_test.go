package history

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestPlan(t *testing.T) {
	now := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	rec := func(since int, change func(*Record)) Record {
		r := Record{Incident: api.Incident{Key: "k", Since: ago(since), Severity: api.Warning}, Size: harm.Size{Endpoints: 2, Share: 0.5}}
		if change != nil {
			change(&r)
		}
		return r
	}
	ended := func(r *Record) { r.Until = ago(2) }
	open := func(since, written int) map[string]Stored {
		return map[string]Stored{"k": {Record: rec(since, nil), Written: ago(written)}}
	}
	for _, tt := range []struct {
		name    string
		open    map[string]Stored
		current []Record
		started int
		want    string
	}{
		{"new", nil, []Record{rec(1, nil)}, 60, "started 09:59"},
		{"unchanged", open(9, 9), []Record{rec(9, nil)}, 60, ""},
		{"better", open(9, 9), []Record{rec(9, func(r *Record) { r.Size = harm.Size{Endpoints: 1, Share: 0.2} })}, 60, ""},
		{"critical, and seen later by this leader", open(9, 9), []Record{rec(8, func(r *Record) { r.Severity = api.Critical })}, 60, "updated 09:52"},
		{"more endpoints", open(9, 9), []Record{rec(9, func(r *Record) { r.Size.Endpoints = 3 })}, 60, "updated 09:51"},
		{"lasts for hours", open(400, 400), []Record{rec(400, nil)}, 500, "updated 03:20"},
		{"ended", open(9, 9), []Record{rec(9, ended)}, 60, "ended 09:51"},
		{"its end is recorded already", nil, []Record{rec(9, ended)}, 60, ""},
		{"ended and back", open(9, 9), []Record{rec(9, ended), rec(1, nil)}, 60, "ended 09:51, started 09:59"},
		{"its return is recorded already", open(1, 1), []Record{rec(9, ended), rec(1, nil)}, 60, ""},
		{"gone", open(9, 9), nil, 60, "ended 09:51"},
		{"not back yet after a restart", open(9, 9), nil, 1, ""},
		{"not back after a restart", open(9, 9), nil, 3, "ended 09:51"},
	} {
		var got []string
		for _, e := range plan(tt.open, tt.current, now, ago(tt.started)) {
			got = append(got, strings.TrimPrefix(e.kind, eventPrefix)+" "+e.Since.Format("15:04"))
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%s: got %q; want %q", tt.name, got, tt.want)
		}
	}
}
