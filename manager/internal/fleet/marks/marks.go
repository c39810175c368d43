// Package marks writes the series that only dashboards read: the names of gateways, the number of those
// that are lost, and the times of events for annotations. The manager copies them into its own store.
package marks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

const (
	// markFor is how long an event is written as a series. It spans a few copies, so that one
	// that fails loses no mark.
	markFor = time.Minute
	// maxMarks bounds the series of one kind of event in each copy, and maxMarkText their text.
	maxMarks, maxMarkText = 10, 200
)

// markedKinds are the beginnings of the kinds that annotations can show.
var markedKinds = []string{"rollout.", "deploy.", "node.", "license.", "manager.", "state.", events.IncidentStarted, events.IncidentEnded, events.BackendDeployed}

// Write writes all series in Prometheus's text form. view needs only Registry, Senders and Activity.
func Write(w io.Writer, view nodes.View, log *events.Log) {
	now := time.Now()
	writeNames(w, view, now)
	writeLost(w, view, now)
	writeEvents(w, log, now)
}

// writeNames writes the names of nodes, by which dashboards call them, and marks the senders that are no gateways.
func writeNames(w io.Writer, view nodes.View, now time.Time) {
	name := func(id binnacle.NodeID, name string, g binnacle.Group) {
		fmt.Fprintf(w, `binnacle_node_info{instance="%s",node="%s",group="%s"} 1`+"\n", exposition.Escape(string(id)), exposition.Escape(cmp.Or(name, string(id))), exposition.Escape(string(g)))
	}
	for _, n := range view.Registry.Nodes(now) {
		name(n.ID, n.Name, n.Group)
	}
	for _, s := range view.Senders.Complete(view.Activity.Unmanaged()) {
		name(s.ID, "", s.Group)
		isService := 1
		if s.Gateway {
			isService = 0 // a series that merely ended would linger for five minutes
		}
		fmt.Fprintf(w, `binnacle_service_info{instance="%s"} %d`+"\n", exposition.Escape(string(s.ID)), isService)
	}
}

// writeLost counts the lost gateways. An unmanaged one has no event, so it is marked here, at its last export.
func writeLost(w io.Writer, view nodes.View, now time.Time) {
	lost, marked := 0, 0
	for _, n := range view.Gateways(now) {
		if n.State != api.Unreachable && n.State != api.Down {
			continue
		}
		lost++
		hasJustFallenSilent := !n.Managed && now.Sub(n.StateSince) <= view.Senders.SilentAfter(n.ID)+markFor
		if hasJustFallenSilent && marked < maxMarks {
			marked++
			writeMark(w, string(n.ID), api.Event{Kind: events.NodeDown, Group: n.Group, Time: n.StateSince, Message: n.Name + " is down: " + n.StateCause})
		}
	}
	fmt.Fprintln(w, "binnacle_gateways_lost", lost)
}

func writeEvents(w io.Writer, log *events.Log, now time.Time) {
	recent, _ := log.List(context.Background(), events.Filter{Since: now.Add(-time.Hour)}) // fails only when its context ends
	// A pipeline can record a deploy long after its start.
	earlier, _ := log.List(context.Background(), events.Filter{Kind: events.BackendDeployed, Since: now.Add(-25 * time.Hour), Until: now.Add(-time.Hour)})
	recent = slices.DeleteFunc(append(earlier, recent...), func(e api.Event) bool { return now.Sub(recordedAt(e)) > markFor })
	written := map[string]int{}
	for _, e := range slices.Backward(recent) {
		written[e.Kind]++
		isMarked := slices.ContainsFunc(markedKinds, func(k string) bool { return strings.HasPrefix(e.Kind, k) })
		if isMarked && written[e.Kind] <= maxMarks {
			writeMark(w, fmt.Sprint(e.ID), e)
		}
	}
}

// recordedAt returns when an event was appended. That of a deploy has the earlier time of its start.
func recordedAt(e api.Event) time.Time {
	var d struct{ Detected time.Time }
	isDeploy := strings.HasPrefix(e.Kind, "deploy.") || e.Kind == events.BackendDeployed
	if isDeploy && json.Unmarshal(e.Data, &d) == nil && d.Detected.After(e.Time) {
		return d.Detected
	}
	return e.Time
}

// writeMark writes the series of an event. Its value is a time, so an annotation stands
// exactly there, however coarse the dashboard's steps are.
func writeMark(w io.Writer, id string, e api.Event) {
	text := fmt.Sprintf("%.*s", maxMarkText, markText(e))
	fmt.Fprintf(w, `binnacle_event_timestamp_seconds{id="%s",kind="%s",group="%s",text="%s"} %.3f`+"\n",
		exposition.Escape(id), e.Kind, exposition.Escape(string(e.Group)), exposition.Escape(text), float64(markTime(e).UnixMilli())/1000)
}

// markTime returns the time of an event. An incident has begun or ended some time before its event.
func markTime(e api.Event) time.Time {
	var incident struct{ Since, Until time.Time }
	if json.Unmarshal(e.Data, &incident) != nil {
		return e.Time
	}
	switch {
	case e.Kind == events.IncidentStarted && !incident.Since.IsZero():
		return incident.Since
	case e.Kind == events.IncidentEnded && !incident.Until.IsZero():
		return incident.Until
	}
	return e.Time
}

// markText returns the message of an event, led by its node or revision if it does not name that.
func markText(e api.Event) string {
	subject := e.NodeName
	var rollout struct{ To binnacle.Revision }
	if strings.HasPrefix(e.Kind, "rollout.") && json.Unmarshal(e.Data, &rollout) == nil && rollout.To != 0 {
		subject = "revision " + rollout.To.String()
	}
	if strings.Contains(e.Message, subject) {
		return e.Message
	}
	return subject + ": " + e.Message
}
