package history

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// lineRecords returns the records of the summary's other lines and of the alerts that fire. seen
// holds when each line was first seen, and is updated.
func lineRecords(lines []api.Trouble, alerts []api.Alert, seen map[string]time.Time, now time.Time) (records []Record) {
	for _, a := range alerts {
		if alerting.IsIncidentRule(a.Name()) || alerting.IsTroubleRule(a.Name()) || a.Redundant {
			continue // an incident or a line has its own record
		}
		if alerting.IsOfThreshold(a) {
			records = append(records, thresholdRecord(a))
			continue
		}
		records = append(records, Record{Group: validGroup(a.Labels[binnacle.LabelGroup]), Incident: api.Incident{
			Key: alerting.Key(a), Kind: api.IncidentAlert, Alert: a.Name(),
			Severity: a.Severity(), Since: a.Since, Link: "/alerts",
			Summary: []api.Phrase{{Text: "Alert " + a.Name(), Severity: a.Severity(), Link: "/alerts"}, {Text: ": " + sentence(a.Summary())}},
		}})
	}
	first := maps.Clone(seen)
	clear(seen)
	for _, t := range lines {
		if t.Severity == api.Info || strings.HasPrefix(t.Key, KeyPrefix) || strings.HasPrefix(t.Key, "alert/") {
			continue
		}
		seen[t.Key] = cmp.Or(first[t.Key], now)
		if now.Sub(seen[t.Key]) < lineAfter {
			continue
		}
		if kind, _, _ := strings.Cut(t.Key, "/"); kind == "node" || kind == "backend" {
			t.Subject = strings.ToUpper(kind[:1]) + kind[1:] + " " + t.Subject
		}
		_, cause, _ := strings.Cut(t.Text, ": ")
		groups := services.OfProblem(t.Key, t.Group)
		records = append(records, Record{Incident: api.Incident{
			Key: t.Key, Kind: api.IncidentOther, Groups: groups, Severity: t.Severity, Since: cmp.Or(t.Since, seen[t.Key]).UTC(), Link: t.Link, Cause: Clip(cause),
			Summary: []api.Phrase{{Text: t.Subject, Severity: t.Severity, Link: t.Link}, {Text: " " + sentence(t.Text)}},
		}})
	}
	return records[:min(len(records), maxLines)]
}

func thresholdRecord(a api.Alert) Record {
	g, _ := alerting.GroupOf(a)
	link := a.Annotations[alerting.AnnotationLink]
	return Record{Group: g, Incident: api.Incident{
		Key: alerting.Key(a), Kind: api.IncidentAlert, Alert: a.Name(), Groups: []binnacle.Group{g},
		Severity: a.Severity(), Since: a.Since, Link: link,
		Summary: []api.Phrase{{Text: "Threshold", Severity: a.Severity(), Link: link}, {Text: ": " + sentence(a.Summary())}},
	}}
}

// validGroup returns the label of a user's rule if it can name a group.
func validGroup(label string) binnacle.Group {
	if binnacle.CheckName("group", strings.TrimPrefix(label, dialect.ProxyPrefix)) != nil {
		return ""
	}
	return binnacle.Group(label)
}
