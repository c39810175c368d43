package rollout

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// The manager cannot read the nodes' own files. It compares a group's first revision with the protections that they report.

// An ownFilesReview is the result of that comparison.
type ownFilesReview struct {
	losses []api.Impact
	// gap says what could not be compared, or is empty.
	gap string
}

// ownProtections returns the different reports of the nodes that have not left a group, and the sorted nodes without one.
func (df *differ) ownProtections(g binnacle.Group) (own []*api.Protections, silent []binnacle.NodeID) {
	ids := slices.Concat(df.fleet.alive(g), df.fleet.absent(g))
	slices.Sort(ids)
	df.db.mu.Lock()
	defer df.db.mu.Unlock()
	for _, id := range ids {
		switch n := df.db.nodes[id]; {
		case n == nil || n.ledger.OwnProtections == nil:
			silent = append(silent, id)
		case !slices.ContainsFunc(own, func(p *api.Protections) bool { return reflect.DeepEqual(p, n.ledger.OwnProtections) }):
			own = append(own, n.ledger.OwnProtections)
		}
	}
	return own, silent
}

// reviewOwnFiles compares config with the own files of a group's nodes.
func (df *differ) reviewOwnFiles(g binnacle.Group, config []byte) (review ownFilesReview) {
	own, silent := df.ownProtections(g)
	df.db.mu.Lock()
	names := df.db.withNamesLocked(listOf(silent))
	df.db.mu.Unlock()

	isCompared := false
	if len(own) > 0 {
		review.losses, isCompared = configdiff.Unprotected(own, config)
	}
	const unchecked = "it was not checked for lost protections"
	switch {
	case len(own)+len(silent) == 0:
	case !isCompared:
		review.gap = unchecked + ", because no node reports those of its own file"
	case len(silent) > 0:
		review.gap = fmt.Sprintf("%s at %s, which %s none", unchecked, names, words.Agree(len(silent), "reports", "report"))
	case slices.ContainsFunc(own, func(p *api.Protections) bool { return p.More > 0 }):
		review.gap = fmt.Sprintf("%s beyond the first %s that have any", unchecked, words.Plural(api.MaxProtectedEndpoints, "endpoint"))
	}
	return review
}

// impacts returns the losses as a bounded list.
func (review ownFilesReview) impacts() api.ImpactList {
	shown := min(len(review.losses), maxImpacts)
	return api.ImpactList{Impacts: review.losses[:shown], MoreImpacts: len(review.losses) - shown}
}

// boundedProtections returns what a ledger keeps of a report, which is nil if that is beyond all bounds.
func boundedProtections(p *api.Protections) *api.Protections {
	const maxBytes = 256 << 10

	if p == nil || len(encode(p)) > maxBytes {
		return nil
	}
	return p
}

// IsUnenforced reports whether no endpoint of what group g runs has a kind of protection. It is false if that is unknown.
func (s *Service) IsUnenforced(ctx context.Context, g binnacle.Group, kind string) bool {
	own, silent := s.differ.ownProtections(g)
	if n := s.GroupRevision(g).Number; n != 0 {
		_, config, _ := s.revisions.read(ctx, g, n) // What cannot be read has unknown protections.
		own, silent = []*api.Protections{configdiff.Protections(config)}, nil
	}
	mayEnforce := func(p *api.Protections) bool {
		hasKind := func(e api.ProtectedEndpoint) bool { return slices.Contains(e.Kinds, kind) }
		return p == nil || p.More > 0 || slices.ContainsFunc(p.Endpoints, hasKind)
	}
	return len(own) > 0 && len(silent) == 0 && !slices.ContainsFunc(own, mayEnforce)
}
