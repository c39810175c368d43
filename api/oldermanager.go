package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"

	"github.com/binnacle-project/binnacle"
)

var unknownField = regexp.MustCompile(`json: unknown field "(\w+)"`)

// putStatus sends a report. An older manager refuses the whole report if it does
// not know one of its fields, and names that field. The report is then sent again
// without it; otherwise the node could never confirm a revision there.
func (c *NodeClient) putStatus(ctx context.Context, id binnacle.NodeID, header http.Header, s Status) error {
	var report any = s
	for {
		err := c.call(ctx, http.MethodPut, statusPath(id), header, report, nil)
		var p *Problem
		if !errors.As(err, &p) || p.Status != http.StatusBadRequest {
			return err
		}
		match := unknownField.FindStringSubmatch(p.Detail)
		if match == nil {
			return err
		}
		var removed bool
		if report, removed = withoutField(report, match[1]); !removed {
			return err
		}
	}
}

// withoutField returns the JSON object v without one of its top-level fields, and
// whether it had that field.
func withoutField(v any, name string) (any, bool) {
	var fields map[string]json.RawMessage
	if b, err := json.Marshal(v); err != nil || json.Unmarshal(b, &fields) != nil || fields[name] == nil {
		return v, false
	}
	delete(fields, name)
	return fields, true
}
