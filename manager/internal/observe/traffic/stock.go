package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

// This file says what the counts of a stock KrakenD lack.

// A ranger gives ranges to the quantiles of the rows that only stock gateways have counted.
type ranger struct {
	fleet senders.Fleet
	asked *tally.Query
	// isStock has the answers so far, by the group and the node of a row.
	isStock map[tally.Key]bool
}

// countedBy returns the gateways of a range. The store knows their products, whoever reports today. Only for counts
// that lie elsewhere must the present ones stand in.
func (r Reader) countedBy(reader tally.Reader, since, until time.Time) (fleet senders.Fleet) {
	if store := reader.Store(); store != nil && r.forCaller {
		fleet = slices.Collect(store.Products(since, until))
	}
	if fleet == nil {
		return r.fleet
	}
	return fleet
}

func newRanger(fleet senders.Fleet, asked *tally.Query) *ranger {
	if some, _ := fleet.Stock(asked.Selects); !some { // This spares each row of a large fleet of nodes a search.
		fleet = nil
	}
	return &ranger{fleet, asked, map[tally.Key]bool{}}
}

func (r *ranger) setRanges(row *api.TrafficRow, counted *tally.Row) {
	if row.Latency != nil && r.isOfStock(row.Group, row.Node) {
		krakend.SetRangesOf(row.Latency, counted.Latency)
	}
}

func (r *ranger) isOfStock(group binnacle.Group, node binnacle.NodeID) bool {
	key := tally.Key{Group: group, Node: node}
	isStock, isKnown := r.isStock[key]
	if !isKnown {
		_, isStock = r.fleet.Stock(func(g binnacle.Group, id binnacle.NodeID) bool {
			isOfRow := (r.asked.By&tally.ByGroup == 0 || g == group) && (r.asked.By&tally.ByNode == 0 || id == node)
			return isOfRow && r.asked.Selects(g, id)
		})
		r.isStock[key] = isStock
	}
	return isStock
}

// withTracedNotices adds a notice for each reason and consumer of a query that only the spans of stock gateways know.
func (r Reader) withTracedNotices(notices []api.QueryNotice, q api.TrafficQuery) []api.QueryNotice {
	q.By = cmp.Or(q.By, api.ByCluster)
	asked, err := queryOf(q)
	if hasStock, _ := r.fleet.Stock(asked.Selects); err != nil || !hasStock {
		return notices
	}
	add := func(parameter, value, lack string) {
		notices = slices.DeleteFunc(notices, func(n api.QueryNotice) bool { return n.Parameter == parameter && n.Value == value })
		notices = append(notices, api.QueryNotice{
			Kind: api.NoticeTracedOnly, Parameter: parameter, Value: value,
			Text: lack + ", so these counts lack its requests. The search for requests finds those that were traced.",
		})
	}
	for _, why := range asked.Reason.Only {
		if counted := krakend.CountedAs(why); counted != why {
			add(filter.Reason, string(why), fmt.Sprintf("A stock KrakenD counts %s as %s", why, counted))
		}
	}
	for _, name := range asked.Consumer.Only {
		add(filter.Consumer, name, "A stock KrakenD counts no consumers")
	}
	return notices
}
