package senders

import (
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

var admin = replica{"c", "admin", "", "/users"}

// counted returns replicas as the store of traffic has them in the empty group.
func counted(replicas ...replica) (known []activity.Sender) {
	for _, r := range replicas {
		known = append(known, activity.Sender{ID: binnacle.NodeID(r.id), Service: r.service, Gateway: true})
	}
	return known
}

func TestAnUpgradeChangesNoGroup(t *testing.T) {
	const expected = `{"service":"shop","native":true,"gateways":{"a":{"silent_after":60000000000},"b":{"silent_after":60000000000}}}`
	const shared, parted = `["" ""], silent []`, `["shop-production" "shop-staging"], silent []`
	ofVersion5 := map[string]string{expectedPrefix + "services/shop": expected}
	splitByVersion6 := map[string]string{groupsPrefix + unnamedKey: `{"service":"` + binnacle.ServiceManager + `"}`}
	singleInVersion6 := map[string]string{expectedPrefix + "services/shop": expected, groupsPrefix + "shop/staging": `{"service":"shop","environment":"staging"}`}
	replacement := staging
	replacement.id = "z"
	both := []replica{production, staging}

	for name, c := range map[string]struct {
		stored           map[string]string
		known            []activity.Sender
		grouping         Grouping
		replicas         []replica
		want             string
		isShared, isLeft bool
	}{
		"one deployment":             {ofVersion5, nil, Grouping{}, []replica{production}, `[""], silent []`, false, false},
		"two environments":           {ofVersion5, nil, Grouping{}, both, shared, true, false},
		"a replaced replica":         {ofVersion5, nil, Grouping{}, []replica{production, replacement}, shared, true, false},
		"two services in the counts": {nil, counted(production, admin), Grouping{}, []replica{admin, production}, shared, true, false},
		"a new service":              {nil, counted(production), Grouping{}, []replica{production, admin}, `["" "admin"], silent []`, false, false},
		"a new environment":          {nil, counted(production), Grouping{}, both, `["" "shop-staging"], silent []`, false, false},
		"a split":                    {ofVersion5, nil, Grouping{Split: true}, both, parted, false, true},
		"a single group by choice":   {ofVersion5, nil, Grouping{Single: true}, both, shared, false, false},
		"a single group no longer":   {singleInVersion6, nil, Grouping{}, both, parted, false, true},
		"an earlier split":           {splitByVersion6, counted(both...), Grouping{}, both, parted, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := memory(t)
			for key, value := range c.stored {
				if err := store.Txn(t.Context(), nil, []state.Op{state.OpPut(key, []byte(value))}); err != nil {
					t.Fatal(err)
				}
			}
			s := openGrouped(t, store, c.grouping, c.known...)
			if got := serve(t, s, c.replicas...); got != c.want {
				t.Errorf("%s: got %s; want %s", name, got, c.want)
			}
			if lines := s.sharedGroupTroubles(nil); (lines != nil) != c.isShared || s.HasLeftEmptyGroup() != c.isLeft {
				t.Errorf("%s: got the lines %v, and HasLeftEmptyGroup %v", name, lines, s.HasLeftEmptyGroup())
			}
		})
	}
}

func TestTheChoiceOfGroupsOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, known := memory(t), counted(production, staging)
		serve(t, openGrouped(t, store, Grouping{}, known...), production) // Staging is off during the upgrade.
		serve(t, openGrouped(t, store, Grouping{}, known...), production, staging)
		if got := staging.send(t, openGrouped(t, store, Grouping{})); got != "" {
			t.Errorf("got the group %q after a restart; want the empty one", got)
		}
		serve(t, openGrouped(t, store, Grouping{Split: true}), production, staging)
		if got := staging.send(t, openGrouped(t, store, Grouping{})); got != "shop-staging" {
			t.Errorf("got the group %q after a split and a restart; want shop-staging", got)
		}
	})
}
