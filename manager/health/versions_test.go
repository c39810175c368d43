package health

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

func TestOnlyRunningNodesBeforeTheLastReleaseAreTooOld(t *testing.T) {
	runs := func(version string) func(*api.Node) {
		return func(n *api.Node) { n.Version = version }
	}
	summary, list := say(Seen{Nodes: []api.Node{
		node("old", runs("0.7.0")),
		node("released", runs(buildinfo.OldestPeer)),
		node("new", runs(binnacle.Version)),
		node("stock", runs("0.1.0"), unmanaged),
		node("stopped", runs("0.7.0"), in(api.Left, "", time.Hour)),
	}})
	if len(list) != 1 {
		t.Fatalf("got %q; want one line", list)
	}
	for _, want := range []string{"warning", "old reports version 0.7.0", buildinfo.OldestPeer} {
		if !strings.Contains(list[0], want) {
			t.Errorf("got %q; want %q in it", list[0], want)
		}
	}
	if !strings.Contains(summary, "0.7.0") {
		t.Errorf("got the summary %q; want the old node in it", summary)
	}
}
