package senders

import (
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the senders and their declarations.
type API struct {
	Senders *Service
}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	target := feature.Target{Kind: "service", Wildcard: "service", Description: "The service.name of some senders."}
	return feature.Feature{Name: "senders", Run: a.Senders.Run, Attention: a.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/senders", Role: access.Viewer,
		ID: "listSenders", Tag: "nodes", Summary: "List who sends telemetry, and who was refused", Command: "senders",
		Details: "A selection of services keeps their gateways, and all refusals.",
		Params:  feature.SelectionParams,
		Handler: feature.OK(a.listSenders),
	}, {
		Pattern: "PUT /v1/senders/declarations/{service}", Role: access.Operator, Scope: feature.WholeCluster, Target: target, Versioned: true,
		ID: "declareGateway", Tag: "nodes", Summary: "Count a service as a gateway", Command: "senders declare SERVICE",
		Handler: feature.OKWith(a.declareGateway),
	}, {
		Pattern: "DELETE /v1/senders/declarations/{service}", Role: access.Operator, Scope: feature.WholeCluster, Target: target, Versioned: true,
		ID: "undeclareGateway", Tag: "nodes", Summary: "Stop counting a service as a gateway", Command: "senders undeclare SERVICE",
		Handler: feature.Done(a.undeclareGateway),
	}}}
}

func (a API) attention(nodes []api.Node) []api.Trouble {
	return append(a.Senders.sharedGroupTroubles(nodes), a.Senders.stockTroubles()...)
}

func (a API) listSenders(r *http.Request) (api.SenderList, error) {
	selected := feature.Selected(r)
	list := a.Senders.List()
	list.Items = slices.DeleteFunc(list.Items, func(s api.Sender) bool { return !selected.Groups.HasAny(services.OfSender(s)) })
	list.Declarations = slices.DeleteFunc(list.Declarations, func(d api.Declaration) bool { return !selected.Groups.HasAny(a.Senders.groupsOf(d)) })
	list.Notices = selected.Notices
	return list, nil
}

func (a API) declareGateway(r *http.Request, body feature.Body[api.DeclarationRequest]) (api.Declaration, error) {
	req, err := body.ReadOptional()
	if err != nil {
		return api.Declaration{}, err
	}
	service := r.PathValue("service")
	if err := a.claim(r); err != nil {
		return api.Declaration{}, err
	}
	group, position := a.Senders.Group(service), a.Senders.declaration(service).Position
	d, err := a.Senders.Declare(r.Context(), service, req)
	if err == nil {
		feature.Changed(r.Context(), "group", string(group), string(d.Group))
		feature.Changed(r.Context(), "position", position, d.Position)
	}
	return d, err
}

func (a API) undeclareGateway(r *http.Request) error {
	if err := a.claim(r); err != nil {
		return err
	}
	return a.Senders.Undeclare(r.Context(), r.PathValue("service"))
}

// claim claims the declaration of {service}.
func (a API) claim(r *http.Request) error {
	service := r.PathValue("service")
	return feature.Claim(r.Context(), "service "+service, func() string { return a.Senders.declaration(service).Version })
}
