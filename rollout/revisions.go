package rollout

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/blob"
	"github.com/binnacle-project/binnacle/rollout/validate"
)

// revisionStore holds each group's history of revisions, with their configurations and
// sources. This file reads them, and push.go adds to them.
type revisionStore struct {
	db        *store
	fleet     *fleet
	blobs     *blob.Store
	validator *validate.Validator
	cluster   binnacle.ClusterID
	key       ed25519.PrivateKey // signs revisions
	keep      int                // the length of each history
	log       *slog.Logger

	created, refused *metrics.Counter
	validation       *metrics.Histogram
}

func newRevisionStore(db *store, f *fleet, o Options, log *slog.Logger) *revisionStore {
	return &revisionStore{
		db:         db,
		fleet:      f,
		blobs:      blob.NewStore(o.Store, o.Metrics),
		validator:  validate.New(o.GatewayBinary),
		cluster:    o.Cluster,
		key:        o.Key,
		keep:       o.KeepRevisions,
		log:        log,
		created:    o.Metrics.NewCounter(`binnacle_revisions_created_total`),
		refused:    o.Metrics.NewCounter(`binnacle_revisions_refused_total`),
		validation: o.Metrics.NewHistogram(`binnacle_revision_validation_seconds`),
	}
}

// currentNumber implements [Service.Current].
func (rs *revisionStore) currentNumber(g binnacle.Group) binnacle.Revision {
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	if grp := rs.db.groups[g]; grp != nil {
		return grp.current()
	}
	return 0
}

func (rs *revisionStore) byNumber(g binnacle.Group, n binnacle.Revision) (*storedRevision, error) {
	rs.db.mu.Lock()
	r, missing := rs.db.revisionLocked(g, n), error(nil)
	if r == nil {
		missing = rs.db.noRevisionLocked(g, n)
	}
	rs.db.mu.Unlock()
	if missing != nil {
		return nil, cmp.Or(rs.fleet.checkGroup(g), missing)
	}
	return r, nil
}

// byHash returns a revision of the group with this hash, or nil. If several have it, the
// desired one is preferred, and then the newest.
func (rs *revisionStore) byHash(g binnacle.Group, sha string) *storedRevision {
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	grp := rs.db.groups[g]
	if grp == nil {
		return nil
	}
	if grp.desired.SHA256 == sha {
		return rs.db.revisionLocked(g, grp.desired.Number)
	}
	for _, r := range slices.Backward(grp.revisions) {
		if r.SHA256 == sha {
			return r
		}
	}
	return nil
}

// read implements [Service.Revision].
func (rs *revisionStore) read(ctx context.Context, g binnacle.Group, n binnacle.Revision) (api.Revision, []byte, error) {
	r, err := rs.byNumber(g, n)
	if err != nil {
		return api.Revision{}, nil, err
	}
	config, err := rs.readBlob(ctx, r, r.Blob)
	return r.Revision, config, err
}

// Document is a revision with its content.
type Document struct {
	api.Revision
	// Config is what nodes get.
	Config []byte
	// Text is the YAML or TOML that was written. For all other revisions it is Config.
	Text []byte
	// Sources is nil unless the revision was rendered from templates.
	Sources *api.Sources

	source []byte // as stored
}

// document implements [Service.Document].
func (rs *revisionStore) document(ctx context.Context, g binnacle.Group, n binnacle.Revision) (Document, error) {
	if n = cmp.Or(n, rs.currentNumber(g)); n == 0 {
		return Document{}, cmp.Or(rs.fleet.checkGroup(g), error(notFound("group %s has no revision yet, and its nodes run their own files; create one with `binnacle config push`", g)))
	}
	r, err := rs.byNumber(g, n)
	if err != nil {
		return Document{}, err
	}
	d := Document{Revision: r.Revision}
	d.Config, err = rs.readBlob(ctx, r, r.Blob)
	d.Text = d.Config
	if err != nil || r.Source == "" {
		return d, err
	}
	if d.source, err = rs.readBlob(ctx, r, r.SourceBlob); err != nil {
		return d, err
	}
	if r.Source != api.SourceTemplate {
		d.Text = d.source
	} else if err := json.Unmarshal(d.source, &d.Sources); err != nil {
		return d, fmt.Errorf("decode the sources of revision %d of group %s: %w", n, g, err)
	}
	return d, nil
}

// gzipped implements [Service.Config].
func (rs *revisionStore) gzipped(ctx context.Context, sha string) (gzipped []byte, groups []binnacle.Group, err error) {
	var found blob.Ref
	rs.db.mu.Lock()
	for _, g := range sortedKeys(rs.db.groups) {
		grp := rs.db.groups[g]
		if i := slices.IndexFunc(grp.revisions, func(r *storedRevision) bool { return r.SHA256 == sha }); i >= 0 {
			found, groups = grp.revisions[i].Blob, append(groups, g)
		} else if grp.preview.running() && grp.preview.SHA256 == sha {
			found, groups = grp.preview.Blob, append(groups, g)
		}
	}
	rs.db.mu.Unlock()
	if len(groups) == 0 {
		return nil, nil, notFound("no revision has the hash %.80q", sha)
	}
	gzipped, err = rs.blobs.Gzipped(ctx, found)
	if err != nil {
		return nil, nil, fmt.Errorf("configuration %.12s: %w", sha, err)
	}
	return gzipped, groups, nil
}

// readBlob returns the configuration or the source of r.
func (rs *revisionStore) readBlob(ctx context.Context, r *storedRevision, ref blob.Ref) ([]byte, error) {
	data, err := rs.blobs.Get(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("revision %d of group %s: %w", r.Number, r.Group, err)
	}
	return data, nil
}
