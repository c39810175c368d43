package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// A backend was slow when the leader stored its incident, and fails when another manager sees it.
func TestManagersAgreeOnAKey(t *testing.T) {
	const key = "incident/slow/backend/db:80"
	slowness := stored{record: record{Incident: api.Incident{Key: key}, Causes: []cause{{Symptom: symptom{Class: slow}}}}}
	failing := &finding{cause: cause{Symptom: symptom{Class: failed}}, backends: []hit{{subject: subject{Backend: "db:80"}}}}

	restarted := &Watcher{judge: newJudge(nil), screened: map[int]screening{}}
	restarted.resume(slowness, time.Now())
	if restarted.incidentOf(failing) == nil {
		t.Error("after a restart, the failures are another incident")
	}

	late := &Watcher{}
	other, same := late.start(&finding{}), late.start(failing)
	same.keys[failing.keys()[0]] = true
	late.agree(map[string]stored{key: slowness})
	if same.Key != key || other.Key == key {
		t.Errorf("got the keys %s and %s; want only the first to be %s", same.Key, other.Key, key)
	}
}
