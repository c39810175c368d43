package health

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnUnwritableQueueIsCriticalOnlyIfItStopsTheCounts(t *testing.T) {
	const fault = "the manager cannot write to its disk"

	write := &api.RemoteWrite{Unwritable: fault}
	for _, c := range []struct {
		remote api.Remote
		want   api.Severity
	}{
		{api.Remote{Signal: "metrics", Write: write, Read: &api.RemoteRead{}}, api.Critical},
		{api.Remote{Signal: "metrics", Write: write}, api.Warning},
		{api.Remote{Signal: "traces", Write: write, Read: &api.RemoteRead{}}, api.Warning},
	} {
		got := remoteTroubles(&Seen{Now: time.Now(), Remotes: []api.Remote{c.remote}})
		if len(got) != 1 || got[0].Severity != c.want || !strings.Contains(got[0].Text, fault) {
			t.Errorf("%+v: got %+v; want one line of the severity %s", c.remote, got, c.want)
		}
	}
}
