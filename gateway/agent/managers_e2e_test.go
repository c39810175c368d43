//go:build e2e

package agent

import (
	"testing"
)

func TestManagersOfThePlanOutlastARestart(t *testing.T) {
	first, second := newManager(t), newManager(t)
	second.stop()
	second.auth = first.auth
	first.plan.Managers = []string{first.addr, second.addr}
	n := newNode(t, first).run()
	first.applied(first.push(1, n.config("one")))
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	first.stop()
	second.plan = first.plan
	second.start()
	n.run()
	second.applied(second.push(2, n.config("two")))
	n.which("two")
}
