package peering

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// quorum counts the managers that vote.
type quorum struct{ voters, answering int }

func quorumOf(all []view) (q quorum) {
	for _, v := range all {
		if v.voter {
			q.voters++
			if v.answers {
				q.answering++
			}
		}
	}
	return q
}

func (q quorum) needed() int { return q.voters/2 + 1 }

// Status describes the group as this manager sees it. nodes counts the nodes by the
// id of their manager, this one's under the empty id.
func (ro *roster) Status(nodes map[string]int) api.ManagerGroup {
	all := ro.view()
	s := api.ManagerGroup{Writable: ro.writable(all), Summary: tolerance(all, ro.raft == nil), Attention: []api.Trouble{}}
	if !s.Writable {
		s.Summary = ro.refusal(all)
		s.Attention = append(s.Attention, api.Trouble{
			Key: "managers/quorum", Severity: api.Critical, Subject: "Nothing", Text: "can be changed: " + ro.obstacle(all), Link: "/managers",
		})
	}
	for _, v := range all {
		m := api.Manager{
			Name: v.Name, Address: v.beat.HTTPAddr, NodeAddress: v.Addr, Leader: v.leads() || len(all) == 1, Role: api.ManagerCopy,
			Version: v.beat.Version, Commit: v.beat.Commit, Nodes: nodes[v.ID], Clock: v.clock.Round(100 * time.Millisecond).Seconds(), History: v.beat.History,
		}
		if m.Self = v.ID == ro.id.ID; m.Self {
			m.Nodes = nodes[""]
		}
		if m.Leader {
			m.Role = api.ManagerLeader
		} else if v.voter {
			m.Role = api.ManagerFollower
		}
		if !v.answers {
			m.SilentSince = cmp.Or(v.at, ro.started).UTC()
		}
		s.Managers = append(s.Managers, m)
		if len(all) > 1 {
			s.Attention = append(s.Attention, troubles(v, m.SilentSince, s.Writable, ro.Self().Name, ro.o.Settings)...)
		} else if v.beat.DiskFull {
			s.Attention = append(s.Attention, api.Trouble{
				Key: "managers/" + v.Name + "/disk", Severity: api.Critical, Link: "/managers",
				Subject: "Manager " + v.Name, Text: "has a nearly full disk and refuses all but urgent changes, such as revocations and silences: free some space",
			})
		}
	}
	return s
}

func (ro *roster) writable(all []view) bool {
	return ro.store.HasQuorum() && (ro.store.Leads() || slices.ContainsFunc(all, view.leads))
}

// tolerance says how many more managers may fail. One that answers without a quorum of its own
// has failed already.
func tolerance(all []view, external bool) string {
	q, working := quorumOf(all), 0
	for _, v := range all {
		if v.voter && v.answers && v.beat.Quorum {
			working++
		}
	}
	spare := working - q.needed()
	if external {
		spare = working - 1
	}
	text := fmt.Sprintf("%d managers: ", len(all))
	copyAt := slices.IndexFunc(all, func(v view) bool { return !v.voter })
	switch {
	case len(all) == 1:
		return "1 manager: no changes are possible while it is down. `binnacle managers invite` adds another."
	case len(all) == 2 && copyAt >= 0:
		return text + all[copyAt].Name + " is a non-voting copy. Add a third, and any one may fail."
	case len(all) == 2 && !external:
		return text + "both vote, so changes need both. Add a third, and any one may fail."
	case q.voters == 1:
		return text + "the copies get their votes once they have caught up."
	case spare < 1:
		return text + "one more failure stops all changes."
	case spare == 1:
		return text + "any one may fail."
	}
	return text + fmt.Sprintf("any %d may fail.", spare)
}

func (ro *roster) refusal(all []view) string {
	return "Nothing can be changed: " + ro.obstacle(all) + ". Gateways keep serving."
}

// obstacle says what keeps the group from taking changes.
func (ro *roster) obstacle(all []view) string {
	q := quorumOf(all)
	switch {
	case ro.raft == nil && !ro.store.HasQuorum():
		return "the external etcd is not responding"
	case ro.raft != nil && q.voters == 1 && q.answering == 0:
		return "the leader is not responding, and this manager is a non-voting copy; start the leader, or run `binnacle-manager recover` here"
	case ro.raft != nil && q.answering == 1 && q.needed() > 1:
		return fmt.Sprintf("only 1 of %d managers is reachable, and %d are needed", q.voters, q.needed())
	case ro.raft != nil && q.answering < q.needed():
		return fmt.Sprintf("only %d of %d managers are reachable, and %d are needed", q.answering, q.voters, q.needed())
	case len(candidates(all)) == 0 && slices.ContainsFunc(all, func(v view) bool { return v.beat.DiskFull }):
		return "every manager that could lead has a full disk"
	}
	return "this manager cannot reach a leader"
}

// troubles lists what is wrong with one manager. self has the settings to compare.
func troubles(v view, silentSince time.Time, writable bool, self string, settings map[string]string) (out []api.Trouble) {
	add := func(kind, format string, args ...any) {
		out = append(out, api.Trouble{
			Key: "managers/" + v.Name + "/" + kind, Severity: api.Warning, Link: "/managers", Since: silentSince,
			Subject: "Manager " + v.Name, Text: fmt.Sprintf(format, args...),
		})
	}
	if v.otherKey {
		add("silent", "has another cluster key: the manager that missed a rotation must join again with an empty data directory")
		return out
	}
	if !v.answers {
		add("silent", "is not responding at %s", v.Addr)
		return out
	}
	if buildinfo.IsTooOld(v.beat.Version) {
		add("version", "reports version %s, which is too old for this group, and can ignore its receivers and settings: upgrade it to %s, and then further",
			v.beat.Version, buildinfo.OldestPeer)
	}
	if writable && v.beat.Ready && !v.beat.Quorum {
		add("quorum", "responds, but cannot reach a quorum: check its outgoing connections")
	}
	if v.beat.DiskFull {
		add("disk", "has a nearly full disk and cannot lead")
	}
	if v.clockIsOff() {
		add("clock", "has a clock that is off by %v: synchronize it", v.clock.Abs().Round(time.Second))
	}
	for _, flag := range slices.Sorted(maps.Keys(settings)) {
		if theirs, ok := v.beat.Settings[flag]; ok && theirs != settings[flag] {
			add(flag, "has --%s=%s, and %s has --%[1]s=%[4]s: use the same value on all managers", flag, theirs, self, settings[flag])
		}
	}
	return out
}

func (ro *roster) registerMetrics() {
	gauge := func(name string, holds func() bool) {
		ro.o.Metrics.NewGauge(name, func() float64 {
			if holds() {
				return 1
			}
			return 0
		})
	}
	gauge(`binnacle_manager_leader`, ro.store.Leads)
	gauge(`binnacle_manager_writable`, func() bool { return ro.writable(ro.view()) })
	ro.o.Metrics.NewGauge(`binnacle_manager_peers_silent`, func() float64 {
		return float64(len(slices.DeleteFunc(ro.Peers(), func(p Peer) bool { return ro.Reachable(p.ID) })))
	})
}
