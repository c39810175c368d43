package oncall

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// namesLast is how long the names are reused. They take a look at each node, and each list of notifications needs them.
const namesLast = time.Second

type recentNames struct {
	read func() wording.Names

	mu     sync.Mutex // guards the rest
	names  wording.Names
	readAt time.Time
}

func (r *recentNames) get() wording.Names {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.readAt) >= namesLast {
		r.names = r.read()
		r.readAt = time.Now()
	}
	return r.names
}

func (r *recentNames) services() services.Directory { return r.get().Services }

// nameSeries has the name of each group's service, for the summaries of alert rules.
const nameSeries = "binnacle_service_name_info"

// write serves the rules that run outside the manager.
func (r *recentNames) write(w io.Writer) {
	d := r.services()
	for _, g := range d.Select(services.Choice{}).Groups {
		fmt.Fprintf(w, "binnacle_service_name_info{group=%q,name=\"%s\"} 1\n", g, exposition.Escape(d.Describe(g)))
	}
}

// query answers the query for one name, and returns nil for any other. The store would lack the name of a new
// service, and have two after a rename.
func (r *recentNames) query(expr string, at time.Time) promql.Vector {
	quoted, isNameQuery := strings.CutPrefix(expr, nameSeries+"{group=")
	group, err := strconv.Unquote(strings.TrimSuffix(quoted, "}"))
	if !isNameQuery || err != nil {
		return nil
	}
	name := r.services().Describe(binnacle.Group(group))
	return promql.Vector{{T: at.UnixMilli(), F: 1, Metric: labels.FromStrings(binnacle.LabelGroup, group, "name", name)}}
}
