package receivers

import (
	"cmp"
	"context"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

var target = feature.Target{
	Kind: "receiver", Wildcard: "name", Description: "The name of a stored receiver.",
	Name: func(_ context.Context, name string) string {
		if !validName.MatchString(name) { // It may be a URL that was pasted into the wrong place.
			return "with an invalid name"
		}
		return name
	},
}

// Feature declares the routes and the loop.
func (s *Store) Feature(heart Heart) feature.Feature {
	patchSettings := func(r *http.Request, body feature.Body[api.AlertSettingsChange]) (api.AlertSettings, error) {
		err := s.patchSettings(r, body)
		return s.Settings(heart), err
	}
	conflict := []int{http.StatusConflict}
	return feature.Feature{Name: "receivers", Run: s.run, Routes: []feature.Route{{
		Pattern: "GET /v1/receivers", Role: access.Admin, AtLeader: feature.Always,
		ID: "listReceivers", Tag: "events", Summary: "List the receivers of alerts with their settings, without secrets", Command: "receivers",
		Handler: feature.List(s.listReceivers),
	}, {
		Pattern: "POST /v1/receivers", Role: access.Admin, Errors: conflict,
		ID: "addReceiver", Tag: "events", Summary: "Add a receiver, which hears of the open incidents", Command: "receivers add",
		Handler: feature.CreatedWith(s.addReceiver),
	}, {
		Pattern: "POST /v1/receivers/test", Role: access.Admin, Errors: conflict,
		ID: "testReceiver", Tag: "events", Summary: "Send a test alert with some settings, without saving them", Command: "receivers test NAME",
		Details: "With the name of a stored receiver, a missing secret is the stored one. The field `error` says why the alert was not accepted.",
		Handler: feature.OKWith(s.testReceiver),
	}, {
		Pattern: "PUT /v1/receivers/{name}", Role: access.Admin, Target: target, Errors: conflict, Versioned: true,
		ID: "changeReceiver", Tag: "events", Summary: "Replace the settings of a stored receiver", Command: "receivers edit NAME",
		Details: "It keeps its conversations, unless it gets another URL, key, server or mailbox. That is a removal and an addition.",
		Handler: feature.OKWith(s.changeReceiver),
	}, {
		Pattern: "DELETE /v1/receivers/{name}", Role: access.Admin, Urgent: true, Target: target, Errors: conflict, Versioned: true,
		ID: "removeReceiver", Tag: "events", Summary: "Remove a stored receiver", Command: "receivers remove NAME",
		Details: "PagerDuty still gets the ends of its open alerts.",
		Handler: feature.Done(s.removeReceiver),
	}, {
		Pattern: "GET /v1/alert-settings", Role: access.Admin, AtLeader: feature.Always,
		ID: "getAlertSettings", Tag: "events", Summary: "Get the heartbeat and the address for links", Command: "receivers settings",
		Handler: feature.OK(func(*http.Request) (api.AlertSettings, error) { return s.Settings(heart), nil }),
	}, {
		Pattern: "PATCH /v1/alert-settings", Role: access.Admin, Errors: conflict, Versioned: true,
		ID: "changeAlertSettings", Tag: "events", Summary: "Set the heartbeat or the address for links", Command: "receivers settings",
		Handler: feature.OKWith(patchSettings),
	}}}
}

func (s *Store) listReceivers(*http.Request) (list []api.Receiver, _ error) {
	for _, state := range s.o.Notifier.Receivers() {
		shown := api.Receiver{AlertReceiver: state}
		if r, isStored := s.named(state.Name); isStored {
			shown.Settings, shown.Version = withoutSecrets(r.Settings), versionOf(r)
		}
		list = append(list, shown)
	}
	return list, nil
}

// versionOf covers the secrets too. The ID is random and is never shown, so no guess at one can be checked.
func versionOf(r notify.Stored) string { return etag.Of(r.ID, r.Settings) }

// shown returns a receiver that has just been saved.
func (s *Store) shown(r notify.Stored) api.Receiver {
	shown := api.Receiver{Settings: withoutSecrets(r.Settings), Version: versionOf(r)}
	for _, state := range s.o.Notifier.Receivers() {
		if state.Name == r.Settings.Name {
			shown.AlertReceiver = state
		}
	}
	return shown
}

func (s *Store) addReceiver(r *http.Request, body feature.Body[api.ReceiverSettings]) (api.Receiver, error) {
	settings, err := body.Read()
	if err != nil {
		return api.Receiver{}, err
	}
	added, err := s.add(r.Context(), settings)
	if err != nil {
		return api.Receiver{}, err
	}
	return s.shown(added), nil
}

func (s *Store) changeReceiver(r *http.Request, body feature.Body[api.ReceiverSettings]) (api.Receiver, error) {
	settings, err := body.Read()
	if err != nil {
		return api.Receiver{}, err
	}
	changed, err := s.change(r.Context(), r.PathValue("name"), settings)
	if err != nil {
		return api.Receiver{}, err
	}
	return s.shown(changed), nil
}

func (s *Store) removeReceiver(r *http.Request) error {
	return s.remove(r.Context(), r.PathValue("name"))
}

func (s *Store) testReceiver(r *http.Request, body feature.Body[api.ReceiverSettings]) (outcome api.AlertReceiver, _ error) {
	settings, err := body.Read()
	if err != nil {
		return outcome, err
	}
	if s.o.Flags.Only {
		return outcome, s.checkWritable()
	}
	settings = notify.Tidy(settings)
	if old, isStored := s.named(settings.Name); isStored {
		settings, err = withSecrets(settings, old.Settings)
	} else {
		settings, err = s.withName(settings)
	}
	if err != nil {
		return outcome, err
	}
	outcome, err = s.o.Notifier.TestSettings(r.Context(), feature.Caller(r.Context()).Name, settings)
	if err != nil {
		return outcome, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	feature.Changed(r.Context(), "test alert", "", settings.Format+" at "+outcome.Host+": "+cmp.Or(outcome.Error, "delivered"))
	return outcome, nil
}

func (s *Store) patchSettings(r *http.Request, body feature.Body[api.AlertSettingsChange]) error {
	change, err := body.Read()
	if err != nil {
		return err
	}
	if err := feature.Claim(r.Context(), "the setup of alerts", s.settingsVersion); err != nil {
		return err
	}
	old, changed, err := s.changeSettings(r.Context(), change)
	if err == nil {
		s.recordSettings(r.Context(), old, changed)
	}
	return err
}
