package gate

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestJudgeHosts(t *testing.T) {
	deadForBoth := Host{ID: "old:80", Ejected: true, Lasting: true, Known: true, FailedBefore: true}
	for name, c := range map[string]struct {
		host Host
		want api.VerdictResult
	}{
		"a new host, just ejected":               {Host{Ejected: true}, api.VerdictInconclusive},
		"a new host that stays ejected":          {Host{Ejected: true, Lasting: true}, api.VerdictFail},
		"a new host that has returned":           {Host{}, api.VerdictPass},
		"a dead single host that gets company":   {Host{Ejected: true, Lasting: true, FailedBefore: true}, api.VerdictPass},
		"a known host that works for others":     {Host{Ejected: true, Lasting: true, Known: true, ServesControl: true}, api.VerdictFail},
		"a known host that dies without control": {Host{Ejected: true, Lasting: true, Known: true}, api.VerdictPass},
	} {
		c.host.ID = "new:80"
		v := api.Verdict{Result: api.VerdictPass}
		JudgeHosts(&v, []Host{deadForBoth, c.host})
		named := "new:80"
		if c.want == api.VerdictPass {
			named = "old:80"
		}
		if v.Result != c.want || !strings.Contains(v.Reason, named) {
			t.Errorf("%s: got %s, %q; want %s, about %s", name, v.Result, v.Reason, c.want, named)
		}
	}
}
