package rollout

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// maxWaitingTries bounds the tries of one node, which runs them one at a time.
	maxWaitingTries = 8
	// tryPickup is how long a node may take to fetch an order, or to report after its time.
	tryPickup = 8 * time.Second
)

// trier has nodes try requests and run examples. Orders and reports stay in the leader's memory.
// Only the id of a node's newest order is stored: it changes the plan, and so tells the node to ask.
type trier struct {
	db        *store
	fleet     *fleet
	revisions *revisionStore
	signer    *planSigner
	exams     sync.WaitGroup

	mu      sync.Mutex // guards waiting, and taken in its orders
	waiting map[binnacle.NodeID][]*waitingTry
}

type waitingTry struct {
	api.TryOrder
	taken  bool
	report chan api.TryReport
}

// Try has a node of group g try a request. Only the leader may call it. ordered gets the node and
// the hash of the candidate, if any, before the node does.
func (s *Service) Try(ctx context.Context, g binnacle.Group, t api.NewTry, ordered func(node binnacle.NodeID, sha string)) (api.TryResult, error) {
	tr := s.trier
	if err := s.fleet.checkGroup(g); err != nil {
		return api.TryResult{}, err
	}
	if err := t.Validate(); err != nil {
		return api.TryResult{}, invalid("%v", err)
	}
	node, err := tr.choose(g, t.Node)
	if err != nil {
		return api.TryResult{}, err
	}
	d, err := tr.candidate(ctx, g, t)
	if err != nil {
		return api.TryResult{}, err
	}
	// A large candidate takes as long to validate as to build, so only a write waits for that.
	validate := sync.OnceValue(func() error {
		if d.config == nil {
			return nil
		}
		return s.revisions.validate(ctx, d, true)
	})
	if t.SendWrites && validate() != nil {
		return api.TryResult{}, validate()
	}
	go validate() //nolint:errcheck // the call below waits for it
	ordered(node, d.SHA256)
	report, err := tr.ask(ctx, api.TryOrder{Node: node, Config: d.config, Request: &t.TryRequest})
	name := cmp.Or(s.fleet.nodeName(node), string(node))
	switch err = cmp.Or(validate(), err); {
	case err != nil:
		return api.TryResult{}, err
	case report.Invalid:
		return api.TryResult{}, invalid("node %s: %s", name, report.Error)
	case report.Result == nil:
		return api.TryResult{}, problem(http.StatusBadGateway, "Try failed", "node %s: %s", name, report.Error)
	}
	result := *report.Result
	result.Node = name
	text, rendered := d.text, t.Sources != nil
	if d.config == nil && result.Revision != 0 {
		doc, _ := s.revisions.document(ctx, g, result.Revision) // without it there are no lines
		text, rendered = doc.Text, doc.Sources != nil
	}
	if source, err := krakendfile.NewSource("", text); err == nil && len(text) > 0 && !rendered {
		result.Locate(source.Place)
	}
	return result, nil
}

// candidate returns the draft of t, which is empty if t has none.
func (tr *trier) candidate(ctx context.Context, g binnacle.Group, t api.NewTry) (*draft, error) {
	if t.Config == "" && t.Sources == nil {
		return &draft{}, nil
	}
	text := []byte(t.Config)
	format, err := tr.revisions.formatFor(g, "")
	if err == nil && t.Config == "" {
		if err = checkSources(*t.Sources); err == nil {
			text, err = tr.revisions.render(ctx, *t.Sources)
		}
	}
	if err != nil {
		return nil, err
	}
	return newDraft(g, format, api.NewRevision{Config: text, Sources: t.Sources})
}

// choose returns the node with that name or id. Without one, it prefers an idle node that runs the group's revision.
func (tr *trier) choose(g binnacle.Group, wanted string) (binnacle.NodeID, error) {
	alive := tr.fleet.alive(g)
	slices.Sort(alive)
	if wanted != "" {
		if alive = slices.DeleteFunc(alive, func(id binnacle.NodeID) bool { return string(id) != wanted && tr.fleet.nodeName(id) != wanted }); len(alive) == 0 {
			return "", notFound("group %s has no live node %.80q; `binnacle nodes` lists them", g, wanted)
		}
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.db.mu.Lock()
	defer tr.db.mu.Unlock()
	var best binnacle.NodeID
	least, why := 0, "none is alive"
	for _, id := range alive {
		var l ledgerRecord
		if n := tr.db.nodes[id]; n != nil {
			l = n.ledger
		}
		if !l.Tries {
			why = "one cannot, because " + cmp.Or(whyNoPreview(l), "it offers no tries")
			continue
		}
		cost := len(tr.waiting[id])
		if !l.Serving || !runsRevision(l, tr.db.groupLocked(g).desired) {
			cost += maxWaitingTries
		}
		if best == "" || cost < least {
			best, least = id, cost
		}
	}
	if best == "" {
		return "", conflict("no node of group %s can try requests: %s", g, why)
	}
	return best, nil
}

// ask gives an order to its node, and waits for the report. The caller holds no lock.
func (tr *trier) ask(ctx context.Context, order api.TryOrder) (api.TryReport, error) {
	order.ID = "t" + strings.ToLower(rand.Text()[:12])
	w, node := &waitingTry{TryOrder: order, report: make(chan api.TryReport, 1)}, order.Node
	tr.mu.Lock()
	ahead := len(tr.waiting[node])
	tr.waiting[node] = append(tr.waiting[node], w)
	tr.mu.Unlock()
	defer func() {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		if tr.waiting[node] = slices.DeleteFunc(tr.waiting[node], func(other *waitingTry) bool { return other == w }); len(tr.waiting[node]) == 0 {
			delete(tr.waiting, node)
		}
	}()
	name := cmp.Or(tr.fleet.nodeName(node), string(node))
	if ahead >= maxWaitingTries {
		return api.TryReport{}, problem(http.StatusTooManyRequests, "Too many tries", "node %s has %d tries waiting; try again when they have ended", name, ahead)
	}
	if err := tr.db.commitOrder(ctx, node, func(o *orderRecord) { o.Try = order.ID }); err != nil {
		return api.TryReport{}, err
	}
	select {
	case report := <-w.report:
		return report, nil
	case <-ctx.Done():
		return api.TryReport{}, ctx.Err()
	case <-time.After(api.TryTimeout + tryPickup):
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if !w.taken {
		w.taken = true
		return api.TryReport{}, problem(http.StatusGatewayTimeout, "Try failed", "node %s did not begin in time, so it has sent nothing; it is busy or has lost the manager", name)
	}
	return api.TryReport{}, problem(http.StatusGatewayTimeout, "Try failed", "node %s began, but did not report in time; it may have called backends", name)
}

// NextTry takes a node's report on its last order, and returns its next one, if there is any. No
// order is given twice, because it may send a write. Only the leader may call it.
func (s *Service) NextTry(node binnacle.NodeID, g binnacle.Group, last api.TryReport) api.SignedTry {
	tr := s.trier
	var next *waitingTry
	tr.mu.Lock()
	for _, w := range tr.waiting[node] {
		if w.ID == last.ID && len(w.report) == 0 {
			w.report <- last
		} else if next == nil && !w.taken {
			next, w.taken = w, true
		}
	}
	tr.mu.Unlock()
	if next == nil {
		return api.SignedTry{}
	}
	key := tr.revisions.key
	tr.db.mu.Lock()
	if signing := tr.db.common.record.ClusterKey.Signing; signing != "" && tr.signer.keys != nil {
		key = tr.signer.keys.SigningKey(signing)
	}
	tr.db.mu.Unlock()
	return next.Sign(key, tr.revisions.cluster, g)
}
