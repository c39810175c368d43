package health

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// writeCertificates writes the metrics about the certificates of the nodes that may serve.
func writeCertificates(w io.Writer, nodes []api.Node) {
	type state struct {
		expires time.Time
		ignored int
	}
	states := map[string]state{} // by labels; two nodes may have one name
	for i := range nodes {
		n := &nodes[i]
		if n.State == api.Left || n.State == api.Down {
			continue
		}
		for _, c := range n.Certificates {
			labels := fmt.Sprintf(`{group=%q,node="%s",file="%s"}`, n.Group, labelValue.Replace(binnacle.Line(nameOf(n))), labelValue.Replace(binnacle.Line(c.File)))
			s, seen := states[labels]
			if !seen || c.Expires.Before(s.expires) {
				s.expires = c.Expires
			}
			if c.Problem != "" {
				s.ignored = 1
			}
			states[labels] = s
		}
	}
	sorted := slices.Sorted(maps.Keys(states))
	for _, labels := range sorted {
		fmt.Fprintf(w, `binnacle_node_certificate_expiry_timestamp_seconds%s %d`+"\n", labels, states[labels].expires.Unix())
	}
	for _, labels := range sorted {
		fmt.Fprintf(w, `binnacle_node_certificate_ignored%s %d`+"\n", labels, states[labels].ignored)
	}
}
