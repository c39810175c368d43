package origin

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle"
)

// A Link is a call behind a backend. From is empty if the backend has made it.
type Link struct {
	From, To string
	// Address is set if the other side sends no spans.
	Address binnacle.BackendID
}

// Behind returns each call that a request has caused behind a backend, once. isAnswered says that the backend has sent spans.
func (r *Request) Behind(backend binnacle.BackendID) (links []Link, isAnswered bool) {
	var walk func(v *visit, from string)
	walk = func(v *visit, from string) {
		for _, c := range v.calls {
			link := Link{From: from, To: cmp.Or(c.peerName, c.kind), Address: c.address}
			if !isService(c.kind) {
				link.To = c.kind
			}
			if c.callee != nil {
				link = Link{From: from, To: c.callee.Service}
				walk(c.callee, link.To)
			}
			if !slices.Contains(links, link) {
				links = append(links, link)
			}
		}
	}
	for _, c := range r.root.calls {
		if c.callee != nil && !c.isJob && c.goesTo(backend) {
			isAnswered = true
			walk(c.callee, "")
		}
	}
	return links, isAnswered
}
