package diagnostics

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/topclients"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/peers"
)

const (
	pathLogs    = "/peer/v1/logs"
	pathClients = "/peer/v1/clients"
)

// Service stores diagnostics and answers queries for the whole manager group. It is safe
// for concurrent use.
type Service struct {
	store
	group peers.Group
}

// New returns an empty Service, and serves it to the other managers of group.
func New(group peers.Group) *Service {
	s := &Service{store: store{started: time.Now(), nodes: map[binnacle.NodeID]*node{}}, group: group}
	serve := func(path string, answer func(url.Values) any) {
		group.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = httpkit.WriteJSON(w, answer(r.URL.Query())) // the other manager reports a failure
		}))
	}
	serve(pathLogs, func(q url.Values) any { return s.logs(binnacle.NodeID(q.Get("node"))) })
	serve(pathClients, func(q url.Values) any {
		f := Filter{Node: binnacle.NodeID(q.Get("node"))}
		for _, g := range q["group"] {
			f.Groups = append(f.Groups, binnacle.Group(g))
		}
		return s.clients(f)
	})
	return s
}

// Logs returns the lines of a node that overlap a time range. A zero time is an open end.
func (s *Service) Logs(ctx context.Context, id binnacle.NodeID, since, until time.Time) api.NodeLogs {
	others, unreachable := peers.Ask[[]api.LogLine](ctx, s.group, pathLogs, url.Values{"node": {string(id)}})
	var all nodelog.Buffer
	all.Merge(slices.Concat(append(others, s.logs(id))...), nodelog.MaxBytes)
	lines := slices.DeleteFunc(all.Lines(), func(l api.LogLine) bool {
		return l.Last.Before(since) || !until.IsZero() && l.First.After(until)
	})
	return api.NodeLogs{Items: lines, Unreachable: unreachable}
}

// Clients returns the top clients of the selected nodes, at most limit in each ranking.
func (s *Service) Clients(ctx context.Context, f Filter, limit int) api.Clients {
	q := url.Values{"node": {string(f.Node)}}
	for _, g := range f.Groups {
		q.Add("group", string(g))
	}
	others, unreachable := peers.Ask[api.Clients](ctx, s.group, pathClients, q)
	out := api.Clients{Unreachable: unreachable}
	var busiest, rejected []api.ClientRanking
	for _, c := range append(others, s.clients(f)) {
		if out.Since.IsZero() || c.Since.Before(out.Since) {
			out.Since = c.Since
		}
		busiest, rejected = append(busiest, c.Busiest), append(rejected, c.Rejected)
	}
	out.Busiest, out.Rejected = topclients.Merge(limit, busiest...), topclients.Merge(limit, rejected...)
	return out
}
