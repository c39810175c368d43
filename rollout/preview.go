package rollout

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

const (
	defaultPreviewTime, maxPreviewTime       = time.Minute, 30 * time.Minute
	defaultPreviewSamples, maxPreviewSamples = 50, 1000
	// maxPreviewNodes bounds the nodes that take part, and also those that are listed as unable.
	maxPreviewNodes = 10
	// previewSilence is how long a node may send no report before the preview stops waiting for it.
	previewSilence = 20 * time.Second
)

// previewRecord is the last preview of a group. While it runs, it lacks what the nodes report.
type previewRecord struct {
	api.Preview
	// Blob holds the candidate until the preview ends.
	Blob blob.Ref `json:"blob,omitzero"`
}

func (r previewRecord) running() bool { return r.ID != "" && r.Ended.IsZero() }

// previewer runs previews on the leader. Reports stay in its memory. Nodes repeat them in full,
// so a new leader carries on.
type previewer struct {
	db        *store
	fleet     *fleet
	revisions *revisionStore
	log       *slog.Logger

	mu       sync.Mutex // guards what follows; locked before db.writeMu
	progress map[binnacle.Group]*previewProgress
	// replaced has the preview before the last one, for a caller that has not read its end yet.
	replaced map[binnacle.Group]api.Preview
}

// previewProgress holds the newest report of each node in a running preview.
type previewProgress struct {
	id      string
	since   time.Time // when this manager first saw the preview
	reports map[binnacle.NodeID]receivedReport
}

type receivedReport struct {
	api.PreviewReport
	at time.Time
}

func newPreviewer(db *store, f *fleet, rs *revisionStore, log *slog.Logger) *previewer {
	return &previewer{db: db, fleet: f, revisions: rs, log: log, progress: map[binnacle.Group]*previewProgress{}, replaced: map[binnacle.Group]api.Preview{}}
}

// StartPreview validates a configuration like a push, and has some nodes of group g try it on
// copies of their requests. It makes no revision. A group runs one preview at a time.
func (s *Service) StartPreview(ctx context.Context, g binnacle.Group, config []byte, o api.PreviewOptions, author string) (api.Preview, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.Preview{}, err
	}
	format, err := s.revisions.formatFor(g, "")
	if err != nil {
		return api.Preview{}, err
	}
	d, err := newDraft(g, format, api.NewRevision{Config: config, Author: author})
	if err == nil {
		err = s.revisions.validate(ctx, d, true)
	}
	if err != nil {
		return api.Preview{}, err
	}
	impacts := s.differ.impactsOnDesired(ctx, g, d.config)
	p, err := s.previewer.start(ctx, d, o)
	p.ImpactList = impacts
	return p, err
}

// Preview returns the result of a preview so far. In a manager group, only the leader knows
// that of a running one.
func (s *Service) Preview(g binnacle.Group, id string) (api.Preview, error) {
	pv := s.previewer
	pv.mu.Lock()
	defer pv.mu.Unlock()
	return pv.findLocked(g, id)
}

// StopPreview ends a preview early, and returns its result. It is idempotent.
func (s *Service) StopPreview(ctx context.Context, g binnacle.Group, id string) (api.Preview, error) {
	pv := s.previewer
	pv.mu.Lock()
	defer pv.mu.Unlock()
	p, err := pv.findLocked(g, id)
	if err != nil || !p.Ended.IsZero() {
		return p, err
	}
	return pv.endLocked(ctx, p)
}

// ReportPreview takes the report of a node of group g, and ends the preview if that was enough.
// It ignores a report that nobody waits for. Only the leader may call it.
func (s *Service) ReportPreview(ctx context.Context, node binnacle.NodeID, g binnacle.Group, id string, r api.PreviewReport) error {
	pv := s.previewer
	pv.mu.Lock()
	defer pv.mu.Unlock()
	rec := pv.record(g)
	if !rec.running() || rec.ID != id || !slices.ContainsFunc(rec.Nodes, func(n api.PreviewNode) bool { return n.ID == node }) {
		return nil
	}
	r.Detail = strings.ToValidUTF8(r.Detail[:min(len(r.Detail), maxErrorBytes)], "")
	pv.progressLocked(rec).reports[node] = receivedReport{r, now()}
	return pv.endIfDueLocked(ctx, rec)
}

// start begins the preview of a validated draft.
func (pv *previewer) start(ctx context.Context, d *draft, o api.PreviewOptions) (api.Preview, error) {
	o.Duration, o.Samples = cmp.Or(o.Duration, defaultPreviewTime), cmp.Or(o.Samples, defaultPreviewSamples)
	switch {
	case o.Duration < time.Second || o.Duration > maxPreviewTime:
		return api.Preview{}, invalid("the preview duration must be between 1s and %v, not %v", maxPreviewTime, o.Duration)
	case o.Samples < 1 || o.Samples > maxPreviewSamples:
		return api.Preview{}, invalid("the number of samples per endpoint must be between 1 and %d, not %d", maxPreviewSamples, o.Samples)
	}
	pv.mu.Lock()
	defer pv.mu.Unlock()
	last := pv.record(d.Group)
	if last.running() {
		return api.Preview{}, conflict("group %s is already running preview %s, started by %s, for up to %v more: try again when it has finished",
			d.Group, last.ID, last.Author, max(time.Until(last.Deadline), time.Second).Round(time.Second))
	}
	rec := previewRecord{Preview: api.Preview{
		ID: "p" + strings.ToLower(rand.Text()[:8]), Group: d.Group, SHA256: d.SHA256, Author: d.Author, Samples: o.Samples,
		LiveCalls: !o.NoLiveCalls, Started: now(), Deadline: now().Add(o.Duration), Nodes: pv.chooseNodes(d.Group),
	}}
	order := api.PreviewOrder{ID: rec.ID, SHA256: d.SHA256, Seconds: o.Duration.Seconds(), Samples: o.Samples, LiveCalls: rec.LiveCalls}
	order.Sign(pv.revisions.key, pv.revisions.cluster, d.Group)
	if err := pv.storeStart(ctx, &rec, order, d.config); err != nil {
		return api.Preview{}, err
	}
	pv.replaced[d.Group] = last.Preview
	if err := pv.endIfDueLocked(ctx, rec); err != nil { // no node may be able
		return api.Preview{}, err
	}
	p, err := pv.findLocked(d.Group, rec.ID)
	p.Warnings = d.warnings
	return p, err
}

func (pv *previewer) storeStart(ctx context.Context, rec *previewRecord, order api.PreviewOrder, config []byte) (err error) {
	pv.db.writeMu.Lock()
	defer pv.db.writeMu.Unlock()
	if rec.Blob, err = pv.revisions.blobs.Put(ctx, config); err != nil {
		return err
	}
	return pv.db.commit(ctx, "group "+string(rec.Group), func(c *change) error {
		c.setPreview(*rec)
		for _, n := range rec.Nodes {
			if n.State == api.PreviewNodeStarting && c.nodes[n.ID] != nil {
				c.editOrder(n.ID, func(o *orderRecord) { o.Preview = &order })
			}
		}
		return nil
	})
}

func (c *change) setPreview(rec previewRecord) {
	grp := c.groupLocked(rec.Group)
	c.bookkeeping = true
	c.put(previewKey(rec.Group), grp.previewVersion, rec, func(version int64) { grp.preview, grp.previewVersion = rec, version })
}

// chooseNodes returns the nodes that take part, and some that cannot. It prefers those that get
// traffic and run the group's revision.
func (pv *previewer) chooseNodes(g binnacle.Group) []api.PreviewNode {
	alive := pv.fleet.alive(g)
	slices.Sort(alive)
	var best, others, unable []api.PreviewNode
	pv.db.mu.Lock()
	desired := pv.db.groupLocked(g).desired
	for _, id := range alive {
		var l ledgerRecord
		if n := pv.db.nodes[id]; n != nil {
			l = n.ledger
		}
		node := api.PreviewNode{ID: id, State: api.PreviewNodeStarting, Detail: whyNoPreview(l)}
		if l.Applied != nil {
			node.Revision = l.Applied.Number
		}
		if node.Detail == "" && l.Unavailable {
			node.Detail = servesNothing
		}
		switch {
		case node.Detail != "":
			node.State = api.PreviewNodeUnable
			unable = append(unable, node)
		case l.Serving && !l.Draining && runsRevision(l, desired):
			best = append(best, node)
		default:
			others = append(others, node)
		}
	}
	pv.db.mu.Unlock()
	if len(best) == 0 {
		best = others
	}
	nodes := append([]api.PreviewNode{}, best[:min(len(best), maxPreviewNodes)]...)
	nodes = append(nodes, unable[:min(len(unable), maxPreviewNodes)]...)
	for i := range nodes {
		nodes[i].Name = cmp.Or(pv.fleet.nodeName(nodes[i].ID), string(nodes[i].ID))
	}
	return nodes
}

// whyNoPreview returns "" for a node that can preview.
func whyNoPreview(l ledgerRecord) string {
	switch {
	case l.Reported.IsZero():
		return "it has not reported its status yet"
	case l.Previews == api.PreviewsSupervised:
		return "it supervises another gateway"
	case l.Previews != api.PreviewsSupported:
		return "it offers no previews"
	}
	return ""
}

func (pv *previewer) record(g binnacle.Group) previewRecord {
	pv.db.mu.Lock()
	defer pv.db.mu.Unlock()
	if grp := pv.db.groups[g]; grp != nil {
		return grp.preview
	}
	return previewRecord{}
}

func (pv *previewer) progressLocked(rec previewRecord) *previewProgress {
	p := pv.progress[rec.Group]
	if p == nil || p.id != rec.ID {
		p = &previewProgress{id: rec.ID, since: now(), reports: map[binnacle.NodeID]receivedReport{}}
		pv.progress[rec.Group] = p
	}
	return p
}

func (pv *previewer) findLocked(g binnacle.Group, id string) (api.Preview, error) {
	switch rec := pv.record(g); {
	case rec.ID == id && rec.running():
		return pv.resultLocked(rec), nil
	case rec.ID == id && id != "":
		return rec.Preview, nil
	case pv.replaced[g].ID == id && id != "":
		return pv.replaced[g], nil
	}
	return api.Preview{}, notFound("group %s has no preview %.40q: only its last one is kept", g, id)
}

// resultLocked combines a running preview with the reports of its nodes.
func (pv *previewer) resultLocked(rec previewRecord) api.Preview {
	p, progress := rec.Preview, pv.progressLocked(rec)
	p.Nodes = slices.Clone(p.Nodes)
	var all []api.PreviewFindings
	for i := range p.Nodes {
		n := &p.Nodes[i]
		r, reported := progress.reports[n.ID]
		if reported {
			n.State, n.Detail, n.Revision = r.State, r.Detail, r.Revision
			all = append(all, r.PreviewFindings)
		}
		if time.Since(cmp.Or(r.at, progress.since)) > previewSilence {
			endPreviewNode(n, "it stopped reporting")
		}
	}
	p.PreviewFindings = findings.Merge(all...)
	findings.Judge(&p)
	p.Waiting = findings.Waiting(&p)
	return p
}

// endPreviewNode gives a final state to a node that has not reported one.
func endPreviewNode(n *api.PreviewNode, detail string) {
	switch n.State {
	case api.PreviewNodeStarting:
		n.State, n.Detail = api.PreviewNodeUnable, "it did not start the candidate in time"
	case api.PreviewNodeSampling:
		n.State, n.Detail = api.PreviewNodeDone, detail
	}
}

func (pv *previewer) endIfDueLocked(ctx context.Context, rec previewRecord) error {
	p := pv.resultLocked(rec)
	if p.Waiting != "" && now().Before(p.Deadline) {
		return nil
	}
	_, err := pv.endLocked(ctx, p)
	return err
}

// endLocked stores the result of a running preview, withdraws its orders and deletes its candidate.
func (pv *previewer) endLocked(ctx context.Context, p api.Preview) (api.Preview, error) {
	for i := range p.Nodes {
		endPreviewNode(&p.Nodes[i], "")
	}
	p.Ended, p.Waiting = now(), ""
	findings.Judge(&p)
	candidate := pv.record(p.Group).Blob
	pv.db.writeMu.Lock()
	defer pv.db.writeMu.Unlock()
	err := pv.db.commit(ctx, "group "+string(p.Group), func(c *change) error {
		c.setPreview(previewRecord{Preview: p})
		for _, n := range p.Nodes {
			if have := c.nodes[n.ID]; have != nil && have.order.Preview != nil && have.order.Preview.ID == p.ID {
				c.editOrder(n.ID, func(o *orderRecord) { o.Preview = nil })
			}
		}
		c.events = append(c.events, api.Event{
			Kind: events.PreviewEnded, Group: p.Group, Actor: p.Author,
			Message: fmt.Sprintf("the preview %s of %.12s is %s. %s", p.ID, p.SHA256, p.Verdict, p.Summary),
		})
		return nil
	})
	if err != nil {
		return api.Preview{}, err
	}
	delete(pv.progress, p.Group)
	if !pv.revisions.blobInUse(candidate) {
		if err := pv.revisions.blobs.Delete(context.WithoutCancel(ctx), candidate); err != nil {
			pv.log.Warn("could not delete the candidate of a preview", "group", p.Group, "err", err)
		}
	}
	return p, nil
}

// endDue ends the previews whose deadline has passed or whose nodes are silent.
func (pv *previewer) endDue(ctx context.Context) {
	pv.mu.Lock()
	defer pv.mu.Unlock()
	var running []previewRecord
	pv.db.mu.Lock()
	for _, grp := range pv.db.groups {
		if grp.preview.running() {
			running = append(running, grp.preview)
		}
	}
	pv.db.mu.Unlock()
	for _, rec := range running {
		if err := pv.endIfDueLocked(ctx, rec); err != nil && ctx.Err() == nil {
			pv.log.Warn("could not end a preview; retrying", "group", rec.Group, "err", err)
		}
	}
}
