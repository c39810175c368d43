package krakend

import (
	"testing"
	"time"
)

func TestHarmedOfIncomplete(t *testing.T) {
	wasComplete := History{wasComplete: true, hadBackend: true, hadCall: true}
	neverComplete := History{hadBackend: true, hadCall: true}
	halfUncalled := backendCounts{stages: 40, failedStages: 20, calls: 20}
	conditional := Evidence{hasCondition: true, sample: sample{conditional: 5}}
	for _, c := range []struct {
		name     string
		backends backendCounts
		history  History
		traced   Evidence
		want     uint64
	}{
		{name: "static data", want: 0},
		{name: "DNS has lost its hosts", history: wasComplete, want: 20},
		{name: "a part of a merge has never had hosts", backends: backendCounts{stages: 20, calls: 20}, history: neverComplete, want: 20},
		{name: "a condition", backends: halfUncalled, history: wasComplete, traced: conditional, want: 0},
		{name: "a condition that never holds, without spans", backends: halfUncalled, history: neverComplete, want: 0},
		{name: "an open breaker", backends: halfUncalled, history: wasComplete, want: 20},
		{name: "a breaker that opened at the first start", backends: halfUncalled, history: History{hadBackend: true, hadCall: true, hadFailedCall: true}, want: 20},
		{name: "a response that was never decodable", backends: backendCounts{stages: 40, failedStages: 20, calls: 40}, history: neverComplete, want: 20},
		{name: "a script that has always failed", backends: halfUncalled, history: neverComplete, traced: Evidence{sample: sample{failed: 1}}, want: 20},
		{
			name: "failed calls beside a condition", history: wasComplete, traced: conditional, want: 7,
			backends: backendCounts{stages: 60, failedStages: 27, calls: 40, unsuccessfulCalls: 7},
		},
		{
			name: "an open breaker beside a condition, in sampled traces", backends: halfUncalled, history: wasComplete, want: 15,
			traced: Evidence{hasCondition: true, sample: sample{conditional: 1, failed: 3}},
		},
	} {
		if got := c.backends.harmed(20, 0, c.history, c.traced); got != c.want {
			t.Errorf("%s: got %d of 20 harmed; want %d", c.name, got, c.want)
		}
	}
}

func TestOmissionsOfAnExport(t *testing.T) {
	var o Omissions
	start := time.Date(2027, 1, 2, 10, 0, 0, 0, time.UTC)
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	o.Add("shop", "GET", "/home/:id", at(1), true)
	o.Add("shop", "GET", "/home/:id", at(12), false)
	o.Add("shop", "GET", "/home/:id", at(13), false)
	for _, c := range []struct {
		name, service string
		since         int
		want          Evidence
	}{
		{"its own spans", "shop", 10, Evidence{true, sample{failed: 2}, 2}},
		{"the latest stand in", "shop", 20, Evidence{true, sample{failed: 1}, 0}},
		{"old failures do not", "shop", 600, Evidence{hasCondition: true}},
		{"a day later", "shop", 90_000, Evidence{}},
		{"another service", "admin", 0, Evidence{}},
	} {
		if got := o.Of(c.service, "GET", "/home/{id}", at(c.since), at(c.since+10)); got != c.want {
			t.Errorf("%s: got %+v; want %+v", c.name, got, c.want)
		}
	}
}
