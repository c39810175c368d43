package rollout

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// trafficFor is the window of the traffic beside a diff.
const trafficFor = 24 * time.Hour

// differ compares configurations, and adds the traffic of the endpoints that differ.
type differ struct {
	db        *store
	fleet     *fleet
	revisions *revisionStore
	telemetry Telemetry       // may be nil
	consumers tally.Consumers // may be nil
	log       *slog.Logger
}

// between implements [Service.Diff].
func (df *differ) between(ctx context.Context, g binnacle.Group, from, to binnacle.Revision) (api.Diff, error) {
	if err := df.fleet.checkGroup(g); err != nil {
		return api.Diff{}, err
	}
	df.db.mu.Lock()
	grp := df.db.groups[g]
	if grp == nil || len(grp.revisions) == 0 {
		df.db.mu.Unlock()
		return api.Diff{}, notFound("group %s has no revisions to compare", g)
	}
	if from == 0 {
		from = grp.desired.Number
	}
	if to == 0 {
		to = grp.revisions[len(grp.revisions)-1].Number
	}
	df.db.mu.Unlock()
	_, raw, err := df.revisions.read(ctx, g, to)
	if err != nil {
		return api.Diff{}, err
	}
	return df.compare(ctx, g, from, to, raw)
}

// withDesired implements [Service.DiffConfig].
func (df *differ) withDesired(ctx context.Context, g binnacle.Group, raw []byte) (api.Diff, error) {
	if err := df.fleet.checkGroup(g); err != nil {
		return api.Diff{}, err
	}
	df.db.mu.Lock()
	from, format := binnacle.Revision(0), formatKrakenD
	if grp := df.db.groups[g]; grp != nil {
		from, format = grp.desired.Number, grp.rec.Format
	}
	df.db.mu.Unlock()
	if format == formatKrakenD {
		if source, err := krakendfile.NewSource("", raw); err == nil { // otherwise it is compared by line
			raw = source.JSON
		}
	}
	return df.compare(ctx, g, from, 0, raw)
}

// compare compares revision from of a group with raw. If from is 0, the nodes run their
// own files, and all of raw counts as added.
func (df *differ) compare(ctx context.Context, g binnacle.Group, from, to binnacle.Revision, raw []byte) (api.Diff, error) {
	at := now()
	d := api.Diff{Group: g, From: from, To: to, TrafficFrom: at.Add(-trafficFor), TrafficTo: at}
	old := []byte("{}")
	var own ownFilesReview
	if from > 0 {
		var err error
		if _, old, err = df.revisions.read(ctx, g, from); err != nil {
			return d, err
		}
	} else {
		own = df.reviewOwnFiles(g, raw)
		d.Note = "the nodes run their own files, of which the manager knows only the protections, so everything is shown as added"
		d.Note = strings.TrimSuffix(d.Note+"; "+own.gap, "; ")
	}
	change := configdiff.Of(old, raw)
	var fault error
	if d.Endpoints, d.Service, fault = change.JSON(); fault != nil {
		// One side is not JSON, so compare by line.
		d.Endpoints, d.Service = []api.EndpointDiff{}, []api.FieldDiff{}
		d.Lines = configdiff.Lines(string(old), string(raw))
		return d, nil
	}
	d.ImpactList = df.impacts(ctx, g, change)
	losses := own.impacts()
	d.Impacts, d.MoreImpacts = slices.Concat(losses.Impacts, d.Impacts), d.MoreImpacts+losses.MoreImpacts
	if df.telemetry == nil {
		d.Note = strings.TrimPrefix(d.Note+"; traffic is not shown, because the manager has no telemetry", "; ")
		return d, nil
	}
	traffic, err := measure.EndpointTraffic(ctx, df.telemetry, g, d.TrafficFrom, d.TrafficTo)
	if err != nil {
		df.log.Warn("could not read the endpoint traffic for a diff", "group", g, "err", err)
		d.Note = strings.TrimPrefix(d.Note+"; the traffic could not be read", "; ")
		return d, nil
	}
	byIdentity := map[string]api.Traffic{} // under its busiest name
	for name, t := range traffic {
		if id := route.Identity(name); t.Requests >= byIdentity[id].Requests {
			byIdentity[id] = t
		}
	}
	for i := range d.Endpoints {
		e := &d.Endpoints[i]
		t := byIdentity[route.Identity(e.Endpoint)]
		e.Traffic = &t
		d.RemovesTraffic = d.RemovesTraffic || e.Change == configdiff.Removed && t.Requests > 0
	}
	return d, nil
}

// onlyNames matches the settings of the service that let nobody in or out.
var onlyNames = regexp.MustCompile(`^/name$|/keys/\d+/@(name|description)$`)

// changes returns what a rollout changes, and the names of the API keys that it removes. That is
// unknown if the nodes come from their own files, or if a revision is not JSON.
func (df *differ) changes(ctx context.Context, g binnacle.Group, from, to binnacle.Revision) (out gate.Changes, removedKeys []string) {
	if from == 0 || to == 0 || from == to {
		return gate.Changes{HidesKeys: from != to}, nil
	}
	_, before, errFrom := df.revisions.read(ctx, g, from)
	_, after, errTo := df.revisions.read(ctx, g, to)
	if err := errors.Join(errFrom, errTo); err != nil {
		df.log.Warn("could not read the revisions of a rollout; all endpoints count as changed", "group", g, "err", err)
		return out, nil
	}
	change := configdiff.Of(before, after)
	endpoints, service, err := change.JSON()
	if err != nil {
		return out, nil
	}
	for _, e := range endpoints {
		switch e.Change {
		case configdiff.Added:
			out.Added = append(out.Added, e.Endpoint)
		case configdiff.Changed:
			out.Changed = append(out.Changed, e.Endpoint)
		case configdiff.Removed:
			out.Removed = append(out.Removed, e.Endpoint)
		}
	}
	out.Confined = !slices.ContainsFunc(service, func(f api.FieldDiff) bool { return !onlyNames.MatchString(f.Path) })
	out.HidesKeys = len(credentials.KeysIn(before).Unresolved)+len(credentials.KeysIn(after).Unresolved) > 0 &&
		slices.ContainsFunc(service, func(f api.FieldDiff) bool { return strings.Contains(f.Path, "api-keys") })
	out.Renamed, out.RenamedKeys = change.Renamed()
	for _, i := range change.Impacts() {
		if i.Kind == api.ImpactKeyRemoved || i.Kind == api.ImpactKeyReplaced {
			removedKeys = append(removedKeys, i.Subject)
		}
	}
	return out, removedKeys
}
