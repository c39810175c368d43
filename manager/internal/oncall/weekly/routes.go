package weekly

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the message.
type API struct {
	Writer Writer
	// Audience returns that of a chat or a mailbox.
	Audience func(receiver string) (notify.Audience, bool)
}

// Feature declares the route.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "weekly message", Routes: []feature.Route{{
		Pattern: "GET /v1/weekly-message", Role: access.Viewer, AtLeader: feature.Always,
		ID: "getWeeklyMessage", Tag: "events", Summary: "Get the weekly message for the last seven days, without sending it", Command: "weekly",
		Params: feature.Selecting(
			spec.Query("receiver", spec.Text, "A chat or a mailbox, such as slack-1. The message then covers only what its filter admits, and has its time zone."),
			feature.ZoneParam,
		),
		Handler: feature.OK(a.getMessage),
	}}}
}

func (a API) getMessage(r *http.Request) (m api.WeeklyMessage, err error) {
	var to notify.Audience
	if receiver := r.URL.Query().Get("receiver"); receiver != "" {
		var isKnown bool
		if to, isKnown = a.Audience(receiver); !isKnown {
			return m, httpkit.Fail(http.StatusBadRequest, "no chat or mailbox is called %.60q; `binnacle alert` lists the receivers", receiver)
		}
	}
	if to.Zone == nil || r.URL.Query().Get(feature.ZoneParam.Name) != "" {
		if to.Zone, err = feature.Zone(r); err != nil {
			return m, err
		}
	}
	selected := feature.Selected(r)
	if selected.Groups.Narrows() {
		hasGroup := to.HasGroup
		to.HasGroup = func(g binnacle.Group) bool { return selected.Groups.Has(g) && (hasGroup == nil || hasGroup(g)) }
	}
	to.Environments = slices.Concat(to.Environments, selected.Choice.Environments.Only)
	for _, g := range selected.Choice.Groups.Only {
		to.Groups = append(slices.Clip(to.Groups), string(g))
	}
	m.Notices = selected.Notices
	paragraphs, err := feature.Search(r, func(ctx context.Context) ([]string, error) { return a.Writer.Write(ctx, to, time.Now()) })
	if err != nil {
		return m, feature.SearchProblem(err, nil)
	}
	m.Lines = strings.Split(strings.Join(paragraphs, "\n"), "\n")
	return m, nil
}
