// Package eventlog lets operators list events and follow them as they happen. Package events
// stores them.
package eventlog

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the event log.
type API struct {
	Events *events.Log
	// Services is for streams, which outlast the names that feature.Services has read.
	Services func() services.Directory
	Stopping <-chan struct{} // closed when open streams are to end
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "eventlog", Routes: []feature.Route{{
		Pattern: "GET /v1/events", Role: access.Viewer,
		ID: "listEvents", Tag: "events", Summary: "List events", Command: "events",
		Params: feature.Selecting(
			spec.Query("kind", spec.Text, "Selects the kinds that begin with this text."),
			spec.Query("after", spec.Number, "Selects the events after the one with this id."),
			feature.TextFilterParam(filterFields), feature.NodeParam, feature.SinceParam, feature.UntilParam, spec.Limit(100, 1000),
		),
		Handler: feature.OK(a.listEvents),
	}, {
		Pattern: "GET /v1/events/stream", Role: access.Viewer,
		ID: "streamEvents", Tag: "events", Summary: "Stream events as they happen", Command: "events --follow",
		Details: "These are server-sent events, whose data is an Event.",
		Params:  feature.Selecting(spec.Header("Last-Event-ID", "First sends the events after the one with this id.")),
		Handler: feature.Handler{Serve: a.streamEvents, Responses: spec.OKAs("text/event-stream", api.Event{})},
	}}}
}

var filterFields = []string{"kind", "service", "group", "node", "actor"}

func fieldsOf(e api.Event) map[string][]string {
	return map[string][]string{
		"kind":    {e.Kind},
		"service": {e.DisplayName},
		"group":   {string(e.Group)},
		"node":    {string(e.Node), e.NodeName},
		"actor":   {e.Actor},
		"message": {e.Message},
	}
}

func (a API) listEvents(r *http.Request) (api.EventList, error) {
	list := api.EventList{Items: []api.Event{}, Notices: feature.Selected(r).Notices}
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return list, err
	}
	after, err := httpkit.QueryInt(r, "after", 0, 0, 1<<62)
	if err != nil {
		return list, err
	}
	since, until, err := feature.Bounds(r)
	if err != nil {
		return list, err
	}
	q := r.URL.Query()
	stored := events.Filter{
		After: uint64(after), Kind: q.Get("kind"), Since: since, Until: until,
		Services: new(feature.Selected(r).Groups), Node: binnacle.NodeID(q.Get("node")), Brief: true,
	}
	filter := feature.TextFilterOf(r, filterFields)
	if len(filter) == 0 {
		stored.Limit = limit + 1
	}
	candidates, err := a.Events.List(r.Context(), stored)
	if err != nil {
		return list, err
	}

	// The limit keeps the newest events, unless the caller pages on from an ID.
	order := slices.Backward(candidates)
	if after > 0 {
		order = slices.All(candidates)
	}
	directory := feature.Services(r)
	for _, brief := range order {
		if len(filter) > 0 && !filter.Matches(fieldsOf(directory.WithNames(brief))) {
			continue
		}
		if len(list.Items) == limit {
			list.More = true
			break
		}
		if e, isKept := a.Events.Get(brief.ID); isKept {
			list.Items = append(list.Items, directory.WithNames(e))
		}
	}
	if after == 0 {
		slices.Reverse(list.Items)
	}
	return list, nil
}

// streamEvents sends events as they happen. A client that comes back with
// Last-Event-ID first gets what it has missed, as far as the log still has it.
func (a API) streamEvents(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	live := a.Events.Subscribe(ctx) // before the log is read, so that nothing falls between
	missed, err := a.missedEvents(r)
	if err != nil {
		return err
	}
	send := feature.Stream(w)
	var last uint64 // the id of the last event that was sent or left out
	sendNew := func(list []api.Event) error {
		for _, e := range list {
			if e.ID <= last {
				continue
			}
			last = e.ID
			e = a.Services().WithNames(e)
			if !feature.Selected(r).Groups.HasAny(e.Groups) {
				continue
			}
			b, err := json.Marshal(e)
			if err != nil {
				return err
			}
			if err := send("event", fmt.Sprint(e.ID), b); err != nil {
				return err
			}
		}
		return nil
	}
	if send("", "", nil) != nil || sendNew(missed) != nil {
		return nil // the client has left
	}
	idle := time.NewTicker(feature.WriteTimeout)
	defer idle.Stop()
	for {
		select {
		case e, ok := <-live:
			next := []api.Event{e}
			if last != 0 && e.ID > last+1 { // the client was slow and the subscription overflowed
				next, err = a.Events.List(ctx, events.Filter{After: last})
			}
			if !ok || err != nil || sendNew(next) != nil {
				return nil
			}
		case <-idle.C:
			if err := send("", "", nil); err != nil {
				return nil
			}
		case <-r.Context().Done():
			return nil
		case <-a.Stopping:
			return nil
		}
	}
}

// missedEvents returns the events after the request's Last-Event-ID, if it has one.
func (a API) missedEvents(r *http.Request) ([]api.Event, error) {
	header := r.Header.Get("Last-Event-ID")
	if header == "" {
		return nil, nil
	}
	after, err := strconv.ParseUint(header, 10, 64)
	if err != nil {
		return nil, httpkit.Fail(http.StatusBadRequest, "Last-Event-ID %.40q: want the id of an event, a whole number", header)
	}
	return a.Events.List(r.Context(), events.Filter{After: after})
}
