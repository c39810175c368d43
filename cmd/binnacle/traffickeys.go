package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// trafficDimensions are what traffic can be grouped by.
var trafficDimensions = []string{"endpoint", "cluster", "service", "group", "node", "revision", "backend", "backend_name", "consumer", "status", "reason"}

// singularKeys returns a list such as "nodes,statuses" in the singular. Unknown words stay.
func singularKeys(list string) string {
	keys := strings.Split(list, ",")
	for i, key := range keys {
		for _, name := range trafficDimensions {
			if slices.Contains([]string{name, name + "s", name + "es"}, strings.ReplaceAll(strings.TrimSpace(key), "-", "_")) {
				keys[i] = name
			}
		}
	}
	return strings.Join(keys, ",")
}

// parseBy reads a list of dimensions.
func parseBy(list string) (api.ActivityBy, error) {
	list = singularKeys(list)
	for key := range strings.SplitSeq(list, ",") {
		if !slices.Contains(trafficDimensions, key) {
			return "", usageError{fmt.Errorf("traffic by %q: want one or more of %s", key, strings.Join(trafficDimensions, ", "))}
		}
	}
	return api.ActivityBy(list), nil
}

// keyColumns returns the headings of the columns that tell rows apart.
func keyColumns(by api.ActivityBy) []string {
	var columns []string
	for key := range strings.SplitSeq(string(by), ",") {
		headings, known := activityBy[api.ActivityBy(key)]
		if !known {
			headings = strings.ToUpper(strings.TrimSuffix(key, "_name"))
		}
		for heading := range strings.FieldsSeq(headings) {
			if !slices.Contains(columns, heading) {
				columns = append(columns, heading)
			}
		}
	}
	return columns
}

// trafficServiceColumn says whether a table with some key columns ends with the names of its services.
func trafficServiceColumn(columns []string, rows []api.TrafficRow) serviceColumn {
	if slices.Contains(columns, "SERVICE") {
		return false
	}
	return serviceColumnOf(rows, func(r api.TrafficRow) (binnacle.Group, string) { return r.Group, r.DisplayName })
}

// trafficKey identifies a row of traffic.
type trafficKey struct {
	group                           binnacle.Group
	node                            binnacle.NodeID
	backend                         binnacle.BackendID
	revision                        binnacle.Revision
	status                          int
	method, route, reason, consumer string
	service                         string
	step                            time.Time
}

func keyOfRow(r api.TrafficRow) trafficKey {
	return trafficKey{r.Group, r.Node, r.Backend, r.Revision, r.Status, r.Method, r.Route, r.Reason, r.Consumer, r.DisplayName, r.Time}
}

// cell returns what k has in one of keyColumns.
func (k trafficKey) cell(column string, names nodeNames) string {
	switch column {
	case "TIME":
		return k.step.Format(time.DateTime + " MST")
	case "GROUP":
		return cmp.Or(string(k.group), dash)
	case "SERVICE":
		return cmp.Or(k.service, dash)
	case "NODE":
		return names.of(k.node)
	case "BACKEND":
		return cmp.Or(string(k.backend), dash)
	case "METHOD":
		return k.method
	case "ENDPOINT":
		return cmp.Or(k.route, "(no route)")
	case "CONSUMER":
		return cmp.Or(k.consumer, "(others)")
	case "REASON":
		return cmp.Or(k.reason, "(served)")
	case "REVISION":
		if k.revision == 0 {
			return "(own file)"
		}
		return k.revision.String()
	case "STATUS":
		if k.status == 0 {
			return "(no response)"
		}
		return fmt.Sprint(k.status)
	}
	return dash
}
