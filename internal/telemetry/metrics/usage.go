package metrics

import (
	"fmt"
	"maps"
	"slices"
)

// routeLabel holds the endpoint in the series of gateways.
const routeLabel = "http_route"

// Explain says in a clause what makes a sender's series many, such as "attribute "user" of
// calls_total has 4000 values". It reads all those series, and returns "" if nothing stands out.
func (s *Store) Explain(sender Sender) string {
	key := "u" + sender.Instance
	if sender.Managed {
		key = "m" + sender.Instance
	}
	s.table.ownersMu.Lock()
	o := s.table.owners[key]
	s.table.ownersMu.Unlock()
	if o == nil {
		return ""
	}
	c := s.table.census(o)
	metric, attribute, values, _ := c.worst()
	if attribute == "" {
		return ""
	}
	text := fmt.Sprintf("attribute %q of %s has %d values", attribute, metric, values)
	if attribute == routeLabel {
		text = fmt.Sprintf("it reports %d endpoints", values)
	}
	if len(c.routes) == 0 {
		return text
	}
	route := slices.MaxFunc(slices.Sorted(maps.Keys(c.routes)), func(a, b string) int { return c.routes[a] - c.routes[b] })
	return fmt.Sprintf("%s, and endpoint %s has the most series (%d)", text, route, c.routes[route])
}
