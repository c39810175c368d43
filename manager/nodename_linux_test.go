package manager

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestQueriesTakeANodesName(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	ids := enrollMany(t, m, 2, "127.0.0.1:1")
	var list api.List[api.Event]
	getJSON(t, m, "/v1/events?node=gw-0001", &list)
	if len(list.Items) == 0 || list.Items[0].Node != ids[1] {
		t.Errorf("the events of gw-0001: got %v; want those of %s", list.Items, ids[1])
	}
}
