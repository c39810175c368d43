package rollout

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A group exists when it is the default one, has a revision, or is named by a node or
// by whoever lets nodes in (Names). A first revision makes a group only where
// its pusher shows that a new one is meant: a mistyped name makes none.

// Names is an optional interface of Options.Nodes that provides node and group names.
type Names interface {
	// NodeName returns the name of a node, or nothing.
	NodeName(binnacle.NodeID) string
	// GroupNames returns groups that no node may have polled for yet, such as those
	// of join tokens, in any order, some perhaps twice.
	GroupNames() []binnacle.Group
}

// groupNames returns all groups by name. It calls other packages: not under s.mu.
func (s *Service) groupNames() []binnacle.Group {
	names := map[binnacle.Group]bool{binnacle.DefaultGroup: true}
	if more, ok := s.o.Nodes.(Names); ok {
		for _, g := range more.GroupNames() {
			names[g] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for g, l := range s.lines {
		if l.group.Last > 0 {
			names[g] = true
		}
	}
	for _, n := range s.nodes {
		names[n.group] = true
	}
	delete(names, "") // of nodes that have not said theirs
	return sortedKeys(names)
}

// CheckGroup returns an *api.Problem if there is no group g. It names those that
// there are.
func (s *Service) CheckGroup(g binnacle.Group) error {
	names := s.groupNames()
	if slices.Contains(names, g) {
		return nil
	}
	return notFound("there is no group %.64q: there %s %s", string(g), are(len(names)), listOf(names))
}

// checkNewGroup checks that group g exists or may be created. A first revision creates
// it if it states the format, which is fixed from then on, or if the configuration
// names the group.
func (s *Service) checkNewGroup(g binnacle.Group, r api.NewRevision) error {
	err := s.CheckGroup(g)
	if err == nil || r.Format != "" || groupIn(r.Config) == g {
		return nil
	}
	p := err.(*api.Problem)
	p.Detail += fmt.Sprintf("; if a new one is meant, say its format: `binnacle config push --group %s --format %s`", g, formatKrakenD)
	return p
}

// groupIn returns the group that the cluster block of a configuration names, or
// nothing.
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
	return block.Group
}
