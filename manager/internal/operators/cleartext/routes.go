package cleartext

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Feature declares the route and the loop.
func (g *Guard) Feature() feature.Feature {
	return feature.Feature{Name: "clear text", Run: g.Run, Attention: g.attention, Routes: []feature.Route{{
		Pattern: "DELETE /v1/senders/clear-text", Role: access.Admin,
		ID: "refuseClearText", Tag: "nodes", Summary: "Refuse tokens in clear text from public addresses, also of the services from before the upgrade",
		Command: "senders refuse-clear-text",
		Handler: feature.Done(func(r *http.Request) error { return g.End(r.Context()) }),
	}}}
}

const warningSubject = "A token"

func (g *Guard) attention([]api.Node) []api.Trouble {
	text := g.warningText()
	if text == "" {
		return nil
	}
	return []api.Trouble{{Key: "senders/clear-text", Severity: api.Warning, Subject: warningSubject, Text: text, Link: "/senders"}}
}

// Warning says which exempt services report in clear text, and what to do. It returns "" if none does.
func (g *Guard) Warning() string {
	if text := g.warningText(); text != "" {
		return warningSubject + " " + text + "."
	}
	return ""
}

func (g *Guard) warningText() string {
	const mostNames = 3

	exempt := g.exemption().Services
	last := maps.Clone(exempt)
	g.addSeen(exemption{exempt}, func(service string, e export) { last[service] = e })
	var names []string
	for _, service := range slices.Sorted(maps.Keys(last)) {
		if e := last[service]; time.Since(e.At) < warnFor && g.IsPublic(e.From) {
			names = append(names, binnacle.Line(service)+" at "+e.From.String())
		}
	}
	if len(names) == 0 {
		return ""
	}
	if more := len(names) - mostNames; more > 0 {
		names = append(names[:mostNames], words.Plural(more, "more service"))
	}
	const afterwards = ". Then replace the token, and run `binnacle senders refuse-clear-text`"
	return "crosses the internet in clear text, from " + words.And(names) + ": " + Remedy + afterwards
}
