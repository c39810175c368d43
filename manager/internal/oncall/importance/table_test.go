package importance

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

func TestJudge(t *testing.T) {
	var marks []Mark
	for _, m := range [][3]string{
		{"optional", "/offers/*", ""},
		{"vital", "/offers/paid/*", ""},
		{"optional", "get /offers/paid/{id}", ""},
		{"vital", "/home", ""},
		{"optional", "/home", "ads"},
		{"optional", "/*", "stats"},
	} {
		mark, err := New(api.MarkLevel(m[0]), m[1], m[2])
		if err != nil {
			t.Fatal(err)
		}
		marks = append(marks, mark)
	}
	names, err := backendnames.Open(t.Context(), statetest.Memory(t), nil, testkit.Log(t))
	if err != nil {
		t.Fatal(err)
	}
	go names.Run(t.Context())
	if _, err := names.Set(t.Context(), "ads", []binnacle.BackendID{"10.0.0.1:8080"}); err != nil {
		t.Fatal(err)
	}
	table := NewTable(map[binnacle.Group][]Mark{"shop": marks}, names.Directory())
	at := func(endpoint string, lacks ...binnacle.BackendID) Exposure {
		method, route, _ := strings.Cut(endpoint, " ")
		return Exposure{Method: method, Route: route, IsSustained: true, Lacks: lacks}
	}
	f := func(want string, harm ...Exposure) {
		t.Helper()
		if got := table.Judge("shop", harm).Because; got != want {
			t.Errorf("%v: got %q; want %q", harm, got, want)
		}
		if got := table.Judge("shop-staging", harm); got != (api.MarkEffect{}) {
			t.Errorf("%v in another group: got %v; want nothing", harm, got)
		}
	}
	f("")
	f("", Exposure{})
	f("/offers/* is marked optional", at("GET /offers"), at("POST /offers/{id}"))
	f("", at("GET /offersets"))
	f("", at("GET /offers"), at("GET /cart"))
	f("/offers/paid/* is marked vital", at("GET /offers"), at("POST /offers/paid/:offer"))
	f("GET /offers/paid/{id} is marked optional", at("GET /offers/paid/:offer"))
	f("", Exposure{Method: "GET", Route: "/home"})

	f("backend ads at /home is marked optional", at("GET /home", "10.0.0.1:8080"))
	f("/home is marked vital", at("GET /home"))
	f("/home is marked vital", at("GET /home", "10.0.0.1:8080", "catalog"))
	f("/home is marked vital", at("GET /home", "stats:9000"))
	f("backend stats at /* and /offers/* are marked optional", at("GET /cart", "stats:9000"), at("GET /offers", "stats:9000"))
}

func TestNewRefusals(t *testing.T) {
	for _, c := range [][4]string{
		{"urgent", "/a", "", "want vital or optional"},
		{"vital", "", "", "such as POST /orders"},
		{"vital", "orders", "", "such as POST /orders"},
		{"vital", "/a\nb", "", "such as POST /orders"},
		{"vital", "/" + strings.Repeat("a", maxText), "", "500 bytes"},
		{"vital", "FETCH /a", "", "no method"},
		{"vital", "/a", "ads", "can only be optional"},
		{"optional", "/a", "a\x1b[2J", "a name or a host"},
	} {
		if _, err := New(api.MarkLevel(c[0]), c[1], c[2]); err == nil || !strings.Contains(err.Error(), c[3]) {
			t.Errorf("%.40q: got %v; want %s", c[:3], err, c[3])
		}
	}
}
