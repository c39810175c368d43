package manager

import (
	"fmt"
	"net/netip"
	"testing"
)

// A replaced worker that drains must not turn into an unmanaged gateway, which would count its requests again.
func TestReplacedProgramsKeepTheirNode(t *testing.T) {
	var p programs
	worker := func(i int) program { return program{fmt.Sprint("worker-", i), netip.IPv6Loopback()} }
	for i := range maxPrograms + 1 {
		if !p.add("n-1", worker(i)) || p.add("n-1", worker(i)) {
			t.Errorf("worker %d was not new exactly once", i)
		}
	}
	if p.nodeOf(worker(0)) != "" || p.nodeOf(worker(1)) != "n-1" || p.nodeOf(program{process: "worker-1"}) != "" {
		t.Errorf("got %v; want the newest %d workers, at their address", p.nodes, maxPrograms)
	}
	p.forget("n-1")
	if len(p.nodes) > 0 {
		t.Errorf("after forget: got %v", p.nodes)
	}
}
