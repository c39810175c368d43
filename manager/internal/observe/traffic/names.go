package traffic

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// namedRows gives the hosts of a backend one row under their name.
type namedRows struct {
	// names has those of the selected groups.
	names *backendnames.Directory
	// hosts has those that were read, by the key of their row. It is nil unless the query is by backend_name.
	hosts map[ofGroup]map[binnacle.BackendID]bool
	// hasGroups says that each row is of one group.
	hasGroups bool
}

// ofGroup is the backend of a row. Its group is empty unless the rows have groups.
type ofGroup struct {
	group   binnacle.Group
	backend binnacle.BackendID
}

// in returns the names that hold for a row of a group.
func (n namedRows) in(g binnacle.Group) *backendnames.Directory {
	if n.hasGroups {
		return n.names.Of(g)
	}
	return n.names
}

func newNamedRows(names *backendnames.Directory, by api.ActivityBy, selected filter.Groups) namedRows {
	n := namedRows{names: names.Within(selected), hasGroups: namesGroups(by)}
	keys := strings.Split(string(by), ",")
	if slices.Contains(keys, string(api.ByBackendName)) && !slices.Contains(keys, string(api.ByBackend)) {
		n.hosts = map[ofGroup]map[binnacle.BackendID]bool{}
	}
	return n
}

// merging returns a function that reads the rows of a name as one.
func (n namedRows) merging(read readFunc) readFunc {
	if n.hosts == nil || len(n.names.Names()) == 0 {
		return read
	}
	return func(asked tally.Query, edges []time.Time) ([]tally.Tally, error) {
		asked.Keep = nil // The kept keys have the names.
		steps, err := read(asked, edges)
		keys := n.keysOf(steps)
		for i, step := range steps {
			steps[i].Rows = make(map[tally.Key]*tally.Row, len(step.Rows))
			for k, row := range step.Rows {
				k.Backend = keys[ofGroup{k.Group, k.Backend}]
				steps[i].Rows[k] = withRow(steps[i].Rows[k], row)
			}
		}
		return steps, err
	}
}

// keysOf returns the key of each host's row, and notes the hosts of each name.
func (n namedRows) keysOf(steps []tally.Tally) map[ofGroup]binnacle.BackendID {
	keys := map[ofGroup]binnacle.BackendID{}
	for _, step := range steps {
		for k := range step.Rows {
			keys[ofGroup{k.Group, k.Backend}] = k.Backend
		}
	}
	for host := range keys {
		names := n.in(host.group)
		name := names.NameOf(host.backend)
		key := ofGroup{host.group, binnacle.BackendID(name)}
		_, isHost := keys[key]
		isOtherHost := isHost && names.NameOf(key.backend) != name
		if !names.IsPart(host.backend) || !names.IsName(name) || isOtherHost {
			continue
		}
		if n.hosts[key] == nil {
			n.hosts[key] = map[binnacle.BackendID]bool{}
		}
		n.hosts[key][host.backend] = true
		keys[host] = key.backend
	}
	return keys
}

// describe sets the name of a row's backend, and its hosts if it has several.
func (n namedRows) describe(row *api.TrafficRow) {
	switch hosts := n.hosts[ofGroup{row.Group, row.Backend}]; {
	case hosts != nil:
		row.Service = string(row.Backend)
		row.Hosts = slices.Sorted(maps.Keys(hosts))
	case row.Backend != "":
		row.Service = n.in(row.Group).NameOf(row.Backend)
	}
}
