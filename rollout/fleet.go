package rollout

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// fleet knows which groups exist and which nodes are alive. Its methods call the
// membership, so callers must not hold db.mu.
type fleet struct {
	db     *store
	nodes  Nodes
	labels Labels // may be nil
}

// alive returns the live nodes of a group. The caller owns the slice.
func (f *fleet) alive(g binnacle.Group) []binnacle.NodeID { return f.nodes.InGroup(g) }

// absent returns the nodes of a group that are neither alive nor have left in order, sorted.
func (f *fleet) absent(g binnacle.Group) []binnacle.NodeID {
	alive := setOf(f.alive(g))
	var ids []binnacle.NodeID
	f.db.mu.Lock()
	for id, n := range f.db.nodes {
		if n.group == g && !alive[id] {
			ids = append(ids, id)
		}
	}
	f.db.mu.Unlock()
	left := f.departed(ids)
	slices.Sort(ids)
	return slices.DeleteFunc(ids, func(id binnacle.NodeID) bool { return left[id] })
}

// serving counts the live nodes of a group, and those that serve without polling.
func (f *fleet) serving(g binnacle.Group) int {
	n := len(f.alive(g))
	if more, ok := f.nodes.(interface{ Unpolled(binnacle.Group) int }); ok {
		n += more.Unpolled(g)
	}
	return n
}

// supervises reports whether a node of a group that is alive supervises another gateway.
func (f *fleet) supervises(g binnacle.Group) bool {
	alive := f.alive(g)
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	return slices.ContainsFunc(alive, func(id binnacle.NodeID) bool {
		n := f.db.nodes[id]
		return n != nil && n.ledger.Previews == api.PreviewsSupervised
	})
}

// nodeName returns the name of a node, or "" if it is unknown.
func (f *fleet) nodeName(id binnacle.NodeID) string {
	if names, ok := f.nodes.(Names); ok {
		return names.NodeName(id)
	}
	return ""
}

// departed returns those of the nodes that have left in order.
func (f *fleet) departed(ids []binnacle.NodeID) map[binnacle.NodeID]bool {
	out := make(map[binnacle.NodeID]bool)
	if departures, ok := f.nodes.(Departures); ok {
		for _, id := range ids {
			if departures.HasLeft(id) {
				out[id] = true
			}
		}
	}
	return out
}

// candidates returns the nodes of a group that are alive.
func (f *fleet) candidates(g binnacle.Group) []candidate {
	ids := f.alive(g)
	slices.Sort(ids)
	out := make([]candidate, len(ids))
	for i, id := range ids {
		out[i].ID = id
		if f.labels != nil {
			out[i].Zone = zoneOf(f.labels.Labels(id))
		}
	}
	return out
}

// A group exists if it is the default group, has a revision, or is named by a node or a
// join token (see Names). Only a push creates a group; all else refuses an unknown one.

// groupNames returns all groups by name.
func (f *fleet) groupNames() []binnacle.Group {
	names := map[binnacle.Group]bool{binnacle.DefaultGroup: true}
	if more, ok := f.nodes.(Names); ok {
		for _, g := range more.GroupNames() {
			names[g] = true
		}
	}
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	for g, grp := range f.db.groups {
		if grp.rec.Last > 0 {
			names[g] = true
		}
	}
	for _, n := range f.db.nodes {
		names[n.group] = true
	}
	delete(names, "") // nodes whose group is unknown
	return sortedKeys(names)
}

// checkGroup implements [Service.CheckGroup].
func (f *fleet) checkGroup(g binnacle.Group) error {
	names := f.groupNames()
	if slices.Contains(names, g) {
		return nil
	}
	return notFound("there is no group %.64q: there %s %s", string(g), words.Agree(len(names), "is", "are"), listOf(names))
}

// checkNewGroup checks that group g exists or may be created. A push that states the
// format, or whose configuration names the group, clearly asks for a new one. Any other
// may have a typo. It gets a warning, or an error if a rollout follows, because a rollout
// to no nodes would report success.
func (f *fleet) checkNewGroup(g binnacle.Group, r api.NewRevision) (warnings []api.Fault, err error) {
	names := f.groupNames()
	if slices.Contains(names, g) || r.Format != "" || groupIn(r.Config) == g {
		return nil, nil
	}
	if r.ForRollout {
		return nil, notFound("there is no group %q: there %s %s; to create it, add `--format %s` or push without a rollout",
			string(g), words.Agree(len(names), "is", "are"), listOf(names), formatKrakenD)
	}
	verb := "created"
	if r.DryRun {
		verb = "would create"
	}
	message := fmt.Sprintf("this push %s the new group %q, which has no nodes; other groups: %s", verb, string(g), listOf(names))
	return []api.Fault{{Stage: krakendfile.StageSchema, Message: message}}, nil
}

// groupIn returns the group that the cluster block of a configuration names, or "".
func groupIn(config []byte) binnacle.Group {
	var c struct {
		Extra map[string]json.RawMessage `json:"extra_config"`
	}
	var block struct {
		Group binnacle.Group `json:"group"`
	}
	if json.Unmarshal(config, &c) != nil || json.Unmarshal(c.Extra[binnacle.ConfigBlock], &block) != nil {
		return ""
	}
	if binnacle.CheckName("group", string(block.Group)) != nil { // such as a reference
		return ""
	}
	return block.Group
}
