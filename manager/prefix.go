package manager

import (
	"fmt"
	"strings"

	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
)

// takePrefix reads --http-prefix, and adds it to the manager's external URLs that have no path.
func (m *Manager) takePrefix() {
	m.prefix, _ = urlprefix.Parse(m.opts.HTTPPrefix) // Validate has checked it
	m.opts.Alerts.PageURL = m.prefix.Complete(m.opts.Alerts.PageURL)
}

// checkPrefix refuses a prefix that begins as a route does. The manager serves each route with and
// without the prefix, so it could not tell the two apart.
func (m *Manager) checkPrefix() error {
	if m.prefix == "" {
		return nil
	}
	first := firstSegment(string(m.prefix))
	for _, route := range m.operatorAPI.Routes() {
		if firstSegment(route.Pattern) == first {
			return fmt.Errorf("--http-prefix %s: the manager uses /%s itself: choose another path, such as /binnacle", m.prefix, first)
		}
	}
	return nil
}

// firstSegment returns the text between the first two slashes of a path or a pattern.
func firstSegment(path string) string {
	_, path, _ = strings.Cut(path, "/")
	segment, _, _ := strings.Cut(path, "/")
	return segment
}
