package api

import (
	"encoding/json"
	"net/http"
	"strings"
)

// HeaderSelected is set on the responses of routes that select by the parameters service, environment and group.
// Clients of 0.10.0 refuse a response without it.
const HeaderSelected = "Binnacle-Selected"

// Selecting returns a client whose calls list only what belongs to some services. f has the parameters service,
// environment and group, and their exclusions. report gets the notices of each response, such as those about
// unknown names.
func (c *Client) Selecting(f Filters, report func([]QueryNotice)) *Client {
	if f == "" {
		return c
	}
	selecting := *c
	selecting.selection = &selection{f, report}
	return &selecting
}

// A selection is what Selecting has added to a client. Its methods do nothing if it is nil.
type selection struct {
	filters Filters
	report  func([]QueryNotice)
}

func (s *selection) addTo(req *http.Request) {
	if s != nil {
		req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&"+string(s.filters), "&")
	}
}

func (s *selection) reportNotices(body []byte) {
	var answer struct{ Notices []QueryNotice }
	if s != nil && json.Unmarshal(body, &answer) == nil {
		s.report(answer.Notices)
	}
}
