package activity

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// snapshot is the shared view of all aggregates over one window, except the matrix.
// It is built at most once in refreshSeconds.
type snapshot struct {
	at        int64 // aligned Unix seconds
	cluster   *api.Activity
	groups    map[binnacle.Group]*api.Activity
	nodes     map[binnacle.NodeID]*api.Activity
	backends  map[binnacle.BackendID]*api.Activity
	endpoints map[Endpoint]*api.Activity
	revisions map[GroupRevision]*api.Activity
	rows      [numKinds][]api.ActivityRow
}

// aligned rounds now down to a multiple of refreshSeconds, in Unix seconds.
func aligned(now time.Time) int64 { return now.Unix() / refreshSeconds * refreshSeconds }

// snapshot returns the current snapshot of Windows[i].
func (v *readings) snapshot(i int) *snapshot { return v.snapshotAt(i, aligned(time.Now())) }

func (v *readings) snapshotAt(i int, now int64) *snapshot {
	if s := v.small[i].Load(); s != nil && s.at == now {
		return s
	}
	p := v.progressAt(now * second)
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.small[i].Load(); s != nil && s.at == now {
		return s
	}
	s := v.snapshotLocked(i, now, p)
	v.small[i].Store(s)
	return s
}

func (v *readings) snapshotLocked(i int, now int64, p *progress) *snapshot {
	s := &snapshot{
		at:        now,
		groups:    map[binnacle.Group]*api.Activity{},
		nodes:     make(map[binnacle.NodeID]*api.Activity, len(v.senders)),
		backends:  map[binnacle.BackendID]*api.Activity{},
		endpoints: map[Endpoint]*api.Activity{},
		revisions: map[GroupRevision]*api.Activity{},
	}
	for kd := range numKinds {
		if kd == kindNodeBackend {
			continue
		}
		all := v.keys.of(kd)
		s.rows[kd] = v.rowsLocked(all, i, p, make([]api.ActivityRow, 0, len(all)))
		for _, r := range s.rows[kd] {
			switch kd {
			case kindCluster:
				s.cluster = r.Activity
			case kindGroup:
				s.groups[r.Group] = r.Activity
			case kindNode:
				s.nodes[r.Node] = r.Activity
			case kindBackend:
				s.backends[r.Backend] = r.Activity
			case kindEndpoint:
				s.endpoints[Endpoint{r.Group, r.Method, r.Route}] = r.Activity
			case kindRevision:
				s.revisions[GroupRevision{r.Group, *r.Revision}] = r.Activity
			}
		}
	}
	return s
}

// rowsLocked appends the rows of some aggregates in Windows[i], in order. An aggregate without a
// point in its window has no row, because no data differs from zero requests.
func (v *readings) rowsLocked(keys []*key, i int, p *progress, rows []api.ActivityRow) []api.ActivityRow {
	mem := newSlab(len(keys))
	for _, k := range keys {
		s := k.id.scope()
		w := v.windowLocked(Windows[i], p.endOf(s))
		if k.lastFed <= w.since {
			continue
		}
		row := k.id.name()
		row.Activity = mem.next().fill(k, k.cachedSum(i, w, &v.latency), Windows[i], v.secondsLocked(s, w))
		rows = append(rows, row)
	}
	return rows
}
