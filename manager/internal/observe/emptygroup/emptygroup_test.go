package emptygroup

import (
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/api"
)

func TestInQuery(t *testing.T) {
	for query, want := range map[string]bool{
		`sum(rate(group:requests{group=""}[5m])) == 0`: true,
		`1 + group:requests{group=~"|edge"}`:           true,
		`{__name__=~"node:.*", group!~".+"}`:           true,
		`group:requests{group=~".*"}`:                  false,
		`group:requests{group!="edge"}`:                false,
		`group:requests{group!=""}`:                    false,
		`group:requests{revision=""}`:                  false,
		`http_server_duration{group=""}`:               false,
		`group:requests{group=""`:                      false,
	} {
		if got := InQuery(query); got != want {
			t.Errorf("InQuery(%s): got %v; want %v", query, got, want)
		}
	}
}

func TestTheStatusNamesRulesAndSilences(t *testing.T) {
	rule := func(name, query string) rules.Rule {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(query)
		if err != nil {
			t.Fatal(err)
		}
		return rules.NewRecordingRule(name, expr, labels.EmptyLabels())
	}
	group := rules.NewGroup(rules.GroupOptions{Opts: &rules.ManagerOptions{}, Rules: []rules.Rule{
		rule("stock", `group:requests{group=""}`), rule("stock", `node:requests{group=""}`), rule("edge", `group:requests{group="edge"}`),
	}})
	silences := []api.Silence{
		{ID: "s1", State: api.SilenceActive, Matchers: []api.Matcher{{Name: "alertname", Value: "A"}, {Name: "group"}}},
		{ID: "s2", State: api.SilenceExpired, Matchers: []api.Matcher{{Name: "group"}}},
		{ID: "s3", State: api.SilenceActive, Matchers: []api.Matcher{{Name: "group", Op: "!="}}},
	}
	for isLeft, want := range map[bool][]string{false: nil, true: {"empty-group/rule/stock", "empty-group/silence/s1"}} {
		a := API{func() bool { return isLeft }, func() []*rules.Group { return []*rules.Group{group} }, func() []api.Silence { return silences }}
		var got []string
		for _, line := range a.Feature().Attention(nil) {
			got = append(got, line.Key)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with IsLeft %v: got %q; want %q", isLeft, got, want)
		}
	}
}
