package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// A backend was slow when the leader stored its incident, and fails when another manager sees it.
func TestManagersAgreeOnAKey(t *testing.T) {
	const key = "incident/slow/backend/db:80"
	slowness := history.Stored{Record: history.Record{Incident: api.Incident{Key: key}, Causes: []harm.Cause{{Symptom: harm.Symptom{Class: harm.Slow}}}}}
	failing := &harm.Finding{Cause: harm.Cause{Symptom: harm.Symptom{Class: harm.Failed}}, Backends: []harm.Hit{{Subject: harm.Subject{Backend: "db:80"}}}}

	restarted := newFleet(t, 1, 1).watcher
	restarted.resume(slowness, time.Now())
	if restarted.incidentOf(failing) == nil {
		t.Error("after a restart, the failures are another incident")
	}

	late := newFleet(t, 1, 1).watcher
	other, same := late.start(&harm.Finding{}, time.Now()), late.start(failing, time.Now())
	same.keys[failing.Keys()[0]] = true
	late.agree(map[string]history.Stored{key: slowness})
	if same.Key != key || other.Key == key {
		t.Errorf("got the keys %s and %s; want only the first to be %s", same.Key, other.Key, key)
	}
}
