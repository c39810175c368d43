package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// steadyManager answers as a manager does that has kept only steps of some length, with one request a
// second.
func steadyManager(t *testing.T, stored time.Duration) string {
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := func(name string) time.Time {
			t, _ := time.Parse(time.RFC3339, r.FormValue(name))
			return t.Truncate(stored)
		}
		list := api.TrafficList{By: api.ByGroup, Since: at("since"), Until: at("until")}
		if list.Until.Equal(list.Since) {
			list.Until = list.Since.Add(stored)
		}
		length := list.Until.Sub(list.Since)
		if step, err := time.ParseDuration(r.FormValue("step")); err == nil {
			length = max(step, stored)
			list.Step = length.Seconds()
		}
		for start := list.Since; start.Before(list.Until); start = start.Add(length) {
			list.Rows = append(list.Rows, api.TrafficRow{Group: "=1+1", Time: start, Requests: uint64(min(length, list.Until.Sub(start)).Seconds())})
		}
		_ = json.NewEncoder(w).Encode(list)
	}))
	t.Cleanup(manager.Close)
	return manager.URL
}

func TestReportCountsEachRequestOnce(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		stored time.Duration
		args   string
		rows   int
		// oneRow is what some row covers.
		oneRow string
		fits   bool
	}{
		{time.Hour, "--month 2024-10 --step 1d --time-zone UTC", 31, "2024-10-31T00:00:00Z,2024-11-01T00:00:00Z", true},
		{time.Hour, "--month 2024-10 --step 1d --time-zone Europe/Berlin", 31, "2024-10-27T00:00:00+02:00,2024-10-28T00:00:00+01:00", true},
		{time.Hour, "--month 2024-03 --step 1d --time-zone Europe/London", 31, "2024-03-31T00:00:00Z,2024-04-01T00:00:00+01:00", true},
		{time.Hour, "--month 2024-10 --step 1w --time-zone UTC", 5, "2024-10-29T00:00:00Z,2024-11-01T00:00:00Z", true},
		{time.Minute, "--month 2024-10 --step 1d --time-zone Asia/Kolkata", 31, "2024-10-01T00:00:00+05:30,2024-10-02T00:00:00+05:30", true},
		{time.Hour, "--month 2024-10 --step 1d --time-zone Asia/Kolkata", 31, "2024-09-30T23:30:00+05:30,2024-10-01T23:30:00+05:30", false},
		{day, "--month 2024-10 --step 1h --time-zone Asia/Kolkata", 31, "2024-10-30T05:30:00+05:30,2024-10-31T05:30:00+05:30", false},
		{day, "--month 2024-10 --step 1h --time-zone UTC", 31, "2024-10-01T00:00:00Z,2024-10-02T00:00:00Z", false},
	} {
		code, out := commandLine(t, steadyManager(t, c.stored), "traffic --export csv "+c.args)
		warnings, table, _ := strings.Cut(out, ","+doubtColumns+" ")
		rows := strings.Fields(table)
		if code != 0 || len(rows) != c.rows || !strings.Contains(table, c.oneRow) || strings.Contains(warnings, "stored steps") == c.fits {
			t.Fatalf("%+v: got %d, %d rows: %s", c, code, len(rows), out)
		}
		var end time.Time
		for i, row := range rows {
			cells := strings.Split(row, ",")
			start, _ := time.Parse(time.RFC3339, cells[0])
			follows := i == 0 || start.Equal(end)
			end, _ = time.Parse(time.RFC3339, cells[1])
			if !follows || cells[12] != fmt.Sprint(end.Sub(start).Seconds()) || cells[3] != `"'=1+1"` {
				t.Errorf("%s: got %s; want it to follow the row before, with a request a second and its group as text", c.args, row)
			}
		}
	}
}
