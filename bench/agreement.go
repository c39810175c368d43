package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// This file checks that two servers give the same answers. Otherwise their costs cannot be compared.

// tolerance is the share by which equal answers may differ. Only a manager stores a zero before a new counter,
// so rates differ where series begin.
const tolerance = 0.05

// A chart is the answer to a query: the finite values of each line, by its labels.
type chart map[string]map[model.Time]float64

// parseChart reads the response to an instant or range query. Of a heatmap it keeps the totals, which classic
// and native histograms have in common.
func parseChart(body []byte) (chart, error) {
	var response struct {
		Data struct {
			Result []struct {
				Metric     model.Metric
				Value      *model.SamplePair
				Values     []model.SamplePair
				Histograms []model.SampleHistogramPair
			}
		}
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return nil, err
	}
	c := chart{}
	for _, line := range response.Data.Result {
		if bound, ok := line.Metric[model.BucketLabel]; ok && bound != "+Inf" {
			continue
		}
		delete(line.Metric, model.BucketLabel)
		name := line.Metric.String()
		if line.Value != nil {
			line.Values = append(line.Values, *line.Value)
		}
		for _, p := range line.Values {
			c.add(name, p.Timestamp, float64(p.Value))
		}
		for _, p := range line.Histograms {
			c.add(name, p.Timestamp, float64(p.Histogram.Count))
		}
	}
	return c, nil
}

func (c chart) add(line string, at model.Time, value float64) {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return
	}
	if c[line] == nil {
		c[line] = map[model.Time]float64{}
	}
	c[line][at] = value
}

// trimBeginning removes the first two minutes of c from both charts, if c has more. Thanks to its zeros, a
// manager has a rate from a gateway's first export, while a peer needs two exports.
func (c chart) trimBeginning(other chart) {
	first, last := model.Latest, model.Earliest
	for _, line := range c {
		for at := range line {
			first = min(first, at)
			last = max(last, at)
		}
	}
	from := first.Add(2 * time.Minute)
	if len(c) == 0 || last < from {
		return
	}
	for _, lines := range []chart{c, other} {
		for name, line := range lines {
			lines[name] = maps.Clone(line)
			maps.DeleteFunc(lines[name], func(at model.Time, _ float64) bool { return at < from })
		}
	}
}

// difference says how another chart differs from c, or returns "" if they agree. Lines that tie for a place among
// the highest may be different ones. So it compares the points that both have by line, and all points by rank.
func (c chart) difference(other chart) string {
	byLine, byRank := c.deviations(other)
	if byLine.points == 0 {
		return fmt.Sprintf("its %d lines have no point in common with our %d", len(other), len(c))
	}
	for _, d := range []deviation{byRank, byLine} {
		if d.apart > tolerance*d.ours {
			return fmt.Sprintf("its values differ by %.1f %%, and add up to %.2f of ours", 100*d.apart/d.ours, d.theirs/d.ours)
		}
	}
	return ""
}

func (c chart) deviations(other chart) (byLine, byRank deviation) {
	c, other = maps.Clone(c), maps.Clone(other) // Each is compared with several.
	c.trimBeginning(other)
	for name, line := range c {
		for at, ours := range line {
			if theirs, ok := other[name][at]; ok {
				byLine.add(ours, theirs)
			}
		}
	}
	ours := c.ranked()
	theirs := other.ranked()
	for place, value := range ours {
		byRank.add(value, theirs[place])
		delete(theirs, place)
	}
	for _, value := range theirs {
		byRank.add(0, value)
	}
	return byLine, byRank
}

// A deviation has the sums of pairs of values, and of their distances.
type deviation struct {
	points              int
	ours, theirs, apart float64
}

func (d *deviation) add(ours, theirs float64) {
	d.points++
	d.ours += math.Abs(ours)
	d.theirs += math.Abs(theirs)
	d.apart += math.Abs(ours - theirs)
}

// A place is the rank of a value among those of its time. The highest has rank 1.
type place struct {
	at   model.Time
	rank int
}

func (c chart) ranked() map[place]float64 {
	steps := map[model.Time][]float64{}
	for _, line := range c {
		for at, value := range line {
			steps[at] = append(steps[at], value)
		}
	}
	places := map[place]float64{}
	for at, values := range steps {
		slices.Sort(values)
		for i, value := range values {
			places[place{at, len(values) - i}] = value
		}
	}
	return places
}

// printAgreement compares the answers of the server with the given name with ours. It reports whether some
// have data, and all agree. Unless sent is nil, it holds those that differ against that.
func printAgreement(ctx context.Context, name string, requests []panelRequest, ours, theirs []chart, sent *ledger) bool {
	compared, equal := 0, 0
	for i, r := range requests {
		isEvent := strings.Contains(r.form.Get("query"), "binnacle_event_") // No peer gets the manager's events.
		if isEvent || len(ours[i])+len(theirs[i]) == 0 {
			continue
		}
		compared++
		if difference := ours[i].difference(theirs[i]); difference != "" {
			fmt.Printf("%s, query %d (%s): %s\n", name, i+1, r.title, difference)
			if sent != nil {
				fmt.Println(" ", sent.judge(ctx, r, ours[i], theirs[i]))
			}
			continue
		}
		equal++
	}
	fmt.Printf("%s: %d of %d answers with data agree with the first server's within %.0f %%.\n", name, equal, compared, 100*tolerance)
	return compared > 0 && equal == compared
}
