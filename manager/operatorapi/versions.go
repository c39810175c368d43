package operatorapi

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file refuses a change that rests on an old version. The leader makes all changes, so its locks order them.
// Each record in the audit log has the version that it has replaced, and so the log says what a caller has missed.

const (
	// versionField is the name of the version among the changes of a record.
	versionField = "version"
	// maxTold bounds the changes that a refusal names, and maxSearched the records in which they are sought.
	maxTold, maxSearched = 3, 200
)

// objectLocks has a fixed number of locks for any number of objects.
type objectLocks [64]sync.Mutex

var lockSeed = maphash.MakeSeed()

func (l *objectLocks) of(object string) *sync.Mutex {
	return &l[maphash.String(lockSeed, object)%uint64(len(l))]
}

// A claim implements feature.Versions for one call.
type claim struct {
	api *API
	// ifMatch has the values of that header.
	ifMatch []string

	// The rest is zero until the call has claimed an object.
	object  string
	version func() string
	found   string
}

func (c *claim) Claim(object string, version func() string) error {
	c.api.locks.of(object).Lock()
	c.object = object
	c.version = func() string { return cmp.Or(version(), api.NoVersion) }
	c.found = c.version()
	header := strings.Join(c.ifMatch, ",")
	lacksObject := header == "*" && c.found == api.NoVersion
	if c.ifMatch == nil || (etag.Matches(header, c.found) && !lacksObject) {
		return nil
	}
	p := httpkit.Fail(http.StatusPreconditionFailed, "somebody has changed %s since you read it%s. Check that change, and repeat yours",
		object, c.api.changesSince(object, etag.Parse(header)))
	p.Version = c.found
	return p
}

// noteChange adds the versions to the audit record of a call that has changed its object.
func (c *claim) noteChange(ctx context.Context) {
	if c.version == nil {
		return
	}
	if present := c.version(); present != c.found {
		feature.Changed(ctx, versionField, c.found, present)
	}
}

// release must follow the audit record, so that the next call finds it.
func (c *claim) release() {
	if c.version != nil {
		c.api.locks.of(c.object).Unlock()
	}
}

// changesSince returns a colon and the changes that have followed one of some versions, or "" if none is on record.
func (a *API) changesSince(object string, read []string) string {
	list := a.Audit.List
	if a.AuditLogs != nil {
		list = a.AuditLogs.List
	}
	records, err := list(audit.Filter{Text: object, Limit: maxSearched})
	if err != nil {
		a.Log.Warn("could not find out who has changed an object", "target", object, "err", err)
	}
	records = slices.DeleteFunc(records, func(r api.AuditRecord) bool { return r.Target != object || r.Before[versionField] == "" })
	if len(records) == 0 {
		return ""
	}
	// If no record has replaced the caller's version, only the newest is sure to be news.
	first := max(slices.IndexFunc(records, func(r api.AuditRecord) bool { return slices.Contains(read, r.Before[versionField]) }), 0)
	var told []string
	if untold := first + 1 - maxTold; untold > 0 {
		told = append(told, "there were "+words.Exact(untold)+" earlier"+words.Agree(untold, " change", " changes"))
	}
	for _, r := range slices.Backward(records[:min(first+1, maxTold)]) {
		told = append(told, describeChange(&r))
	}
	return ": " + strings.Join(told, "; then ")
}

// describeChange has no secret, because the audit log has none.
func describeChange(r *api.AuditRecord) string {
	who := fmt.Sprintf("at %s, %s", r.Time.UTC().Format(time.DateTime+" UTC"), r.Actor)
	if r.After[versionField] == api.NoVersion {
		return who + " removed it"
	}
	both := map[string]string{}
	maps.Copy(both, r.Before)
	maps.Copy(both, r.After)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(both)) {
		before, after := r.Before[name], r.After[name]
		switch {
		case name == versionField, before == after:
		case name == feature.SecretField:
			changes = append(changes, "replaced its secret")
		case before == "":
			changes = append(changes, fmt.Sprintf("set %s to “%s”", name, after))
		case after == "":
			changes = append(changes, fmt.Sprintf("removed %s “%s”", name, before))
		default:
			changes = append(changes, fmt.Sprintf("changed %s from “%s” to “%s”", name, before, after))
		}
	}
	return who + " " + cmp.Or(words.And(changes), "saved it")
}
