package notify

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

var outageBrief = api.Brief{
	Headline: "half of requests to 2 endpoints fail at backend seats",
	Recovery: "backend seats works again",
	Lines: []api.BriefLine{
		{Label: api.BriefImpact, Text: brief.Words("15 of 30 failed")},
		{Label: api.BriefCause, Text: brief.Words("status 500")},
	},
}

func wantText(t *testing.T, m message, want ...string) {
	t.Helper()
	var got []string
	for _, l := range m.lines() {
		got = append(got, l.plain())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEachStepSaysWhatIsNew(t *testing.T) {
	berlin, err := ParseZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Date(2030, 1, 1, 22, 58, 0, 0, time.UTC)
	directory := services.Directory{{Service: "shop", Environment: "staging", Group: "test"}, {Service: "shop", Environment: "production"}}
	f := func(s step, after time.Duration, change func(*api.Incident), want ...string) {
		t.Helper()
		in := api.Incident{ID: "1", Kind: api.IncidentFailing, Since: began, Groups: []binnacle.Group{"test"}, Requests: 15}
		in.Brief = brief.During(outageBrief, began, time.Time{})
		change(&in)
		e := entry{Alert: critical, told: told{Requests: 5}}
		e.take(about(in))
		m := message{alerts: []notice{{e, s}}, now: began.Add(after), zone: berlin, services: func() services.Directory { return directory }}
		wantText(t, m, want...)
	}
	const fault, impact, cause = "half of requests to 2 endpoints fail at backend seats", "Impact: 15 of 30 failed", "Cause: status 500"
	lasts := func(*api.Incident) {}
	ends := func(in *api.Incident) { in.Until = began.Add(time.Minute) }

	f(stepStart, 0, lasts, "CRITICAL shop (staging): "+fault, impact, cause, "Since: 23:58 CET")
	f(stepRepeat, time.Hour, lasts, "CRITICAL shop (staging): still: "+fault, impact, cause, "Since: Jan 1 23:58 CET")
	f(stepEscalation, 0, lasts, "CRITICAL shop (staging): escalated: "+fault, impact, cause, "Since: 23:58 CET",
		"Note: The warning had 5 affected requests")
	f(stepEnd, time.Minute, ends, "RESOLVED shop (staging): backend seats works again, after 1m0s", impact, cause, "Time: 23:58 CET to 23:59 CET")
	f(stepEnd, time.Minute, func(in *api.Incident) { in.Until, in.Ending = began.Add(time.Minute), "No request has come." },
		"CLOSED shop (staging): no recovery seen after 1m0s: "+fault, impact, cause, "Time: 23:58 CET to 23:59 CET", "Note: No request has come")
	f(stepOrigin, 0, func(in *api.Incident) {
		in.Episodes = []api.IncidentEpisode{{Brief: in.Brief, Origins: []api.IncidentOrigin{{Service: "seats", Call: "PostgreSQL", Error: "timeout"}}}}
	}, "UPDATE shop (staging): root cause in seats, at its call to PostgreSQL: timeout", "Impact: "+fault, "Since: 23:58 CET")
}

func TestNoBuiltInRuleAdvisesAFlag(t *testing.T) {
	for _, r := range alerting.Rules() {
		a := api.Alert{Labels: map[string]string{"alertname": r.Name}, Annotations: map[string]string{"summary": r.Summary, "description": r.Description}}
		for _, l := range (message{alerts: []notice{{entry{Alert: a}, stepStart}}}).lines() {
			if strings.Contains(l.text, "--") {
				t.Errorf("%s: got %q; want no flag", r.Name, l.text)
			}
		}
	}
	own := down("a")[0]
	own.Since, own.Annotations["description"] = time.Time{}, "Run it with --force."
	wantText(t, message{alerts: []notice{{entry{Alert: own}, stepStart}}}, "CRITICAL a is down", "Note: Run it with --force")
}

func TestTheBlockOfSlackHasTheWordsOfItsText(t *testing.T) {
	m := message{page: "https://page.invalid", alerts: []notice{{entry{Alert: down("<!channel> *a*")[0]}, stepStart}}}
	m.alerts[0].Since = time.Time{}
	encoded, err := json.Marshal(m.slack())
	var body struct {
		Blocks []struct {
			Elements []struct {
				Elements []struct{ Type, Text, URL string }
			}
		}
	}
	if err != nil || json.Unmarshal(encoded, &body) != nil {
		t.Fatalf("cannot read %s: %v", encoded, err)
	}
	var got string
	for _, e := range body.Blocks[0].Elements[0].Elements {
		got += e.Text + e.URL
		if e.Text == "" {
			t.Errorf("Slack refuses the empty element in %s", encoded)
		}
	}
	if want := "🔴 CRITICAL <!channel> *a* is down\nNote: Look at it\nBinnacle · Open the alertshttps://page.invalid/alerts"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
