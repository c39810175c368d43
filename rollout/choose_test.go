package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestChoose(t *testing.T) {
	nodes := func(spec string) []candidate {
		var out []candidate
		for f := range strings.FieldsSeq(spec) {
			id, zone, _ := strings.Cut(f, "@")
			out = append(out, candidate{binnacle.NodeID(id), zone})
		}
		return out
	}
	f := func(have, free string, n int, want string) {
		t.Helper()
		if got := fmt.Sprint(choose(nodes(have), nodes(free), n)); got != want {
			t.Errorf("choose(%s, %s, %d): got %s; want %s", have, free, n, got, want)
		}
	}
	f("", "", 1, "[]")
	f("", "b a c", 1, "[a]")
	f("", "b a c", 9, "[a b c]")
	f("", "a@x b@y c@y", 1, "[b]")          // where most nodes are
	f("", "a@x b@x c@y d@y", 3, "[a c b]")  // one of each before two of one
	f("c@y", "a@x b@x d@y", 1, "[a]")       // y has one already
	f("a@x", "b@x c@y d@y", 2, "[c b]")     // then they are equal
	f("a@x c@y", "b@x d@z", 1, "[d]")       // z has none
	f("", "a@x1 b@x1 c@x1 d@y", 2, "[a d]") // a small zone is not forgotten
	f("", "n10 n2 n1", 2, "[n1 n10]")       // by id
}

func TestStepSize(t *testing.T) {
	f := func(s api.NewStep, last bool, group, want int) {
		t.Helper()
		if got := stepSize(s, last, group); got != want {
			t.Errorf("stepSize(%+v, %t, %d): got %d; want %d", s, last, group, got, want)
		}
	}
	f(api.NewStep{Nodes: 1}, false, 5, 1)
	f(api.NewStep{Nodes: 9}, false, 5, 5)
	f(api.NewStep{Percent: 10}, false, 5, 1)
	f(api.NewStep{Percent: 10}, false, 30, 3)
	f(api.NewStep{Percent: 10}, false, 31, 4)
	f(api.NewStep{Percent: 50}, false, 5, 3)
	f(api.NewStep{Percent: 0.1}, false, 5, 1)
	f(api.NewStep{Percent: 100}, true, 5, 5)
	f(api.NewStep{Percent: 10}, false, 0, 0)
}

func TestCheckSteps(t *testing.T) {
	f := func(steps []api.NewStep, want int, fault string) {
		t.Helper()
		got, err := checkSteps(steps)
		if (err == nil) != (fault == "") || err != nil && !strings.Contains(err.Error(), fault) || err == nil && len(got) != want {
			t.Errorf("checkSteps(%+v): got %d steps, %v; want %d, %q", steps, len(got), err, want, fault)
		}
	}
	f(nil, 4, "")
	f([]api.NewStep{{Nodes: 1, Bake: 5}}, 2, "") // all follow
	f([]api.NewStep{{Percent: 100}}, 1, "")
	f([]api.NewStep{{Nodes: 1}, {Percent: 5}, {Nodes: 7}, {Percent: 100}}, 4, "")
	f([]api.NewStep{{}}, 0, "either nodes or percent")
	f([]api.NewStep{{Nodes: 1, Percent: 1}}, 0, "either nodes or percent")
	f([]api.NewStep{{Percent: 101}}, 0, "at most 100")
	f([]api.NewStep{{Nodes: 1, Bake: -1}}, 0, "bake")
	f([]api.NewStep{{Percent: 50}, {Percent: 10}}, 0, "more nodes than")
	f(make([]api.NewStep, 21), 0, "too many")
}

func TestDropEmptySteps(t *testing.T) {
	f := func(group int, want string) {
		t.Helper()
		got := ""
		for _, s := range dropEmptySteps(defaultSteps(), group) {
			got += fmt.Sprintf("%d ", stepSize(s, s.Percent == 100, group))
		}
		if got != want {
			t.Errorf("the default steps of %d nodes reach %s; want %s", group, got, want)
		}
	}
	f(0, "0 ")
	f(1, "1 ")
	f(2, "1 2 ")
	f(3, "1 2 3 ")
	f(30, "1 3 15 30 ")
}
