package health

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// writeCertificates writes the metrics about the certificates of the nodes that may serve.
func writeCertificates(w io.Writer, nodes []api.Node) {
	type state struct {
		expires time.Time
		ignored int
	}
	states := map[[3]string]state{} // by group, node and file; two nodes may have one name
	for i := range nodes {
		n := &nodes[i]
		if n.State == api.Left || n.State == api.Down {
			continue
		}
		for _, c := range n.Certificates {
			labels := [3]string{string(n.Group), label(nameOf(n)), label(c.File)}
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
	sorted := slices.SortedFunc(maps.Keys(states), func(a, b [3]string) int { return slices.Compare(a[:], b[:]) })
	for _, l := range sorted {
		fmt.Fprintf(w, `binnacle_node_certificate_expiry_timestamp_seconds{group=%q,node="%s",file="%s"} %d`+"\n", l[0], l[1], l[2], states[l].expires.Unix())
	}
	for _, l := range sorted {
		fmt.Fprintf(w, `binnacle_node_certificate_ignored{group=%q,node="%s",file="%s"} %d`+"\n", l[0], l[1], l[2], states[l].ignored)
	}
}
