package harm

import (
	"cmp"
	"maps"
	"slices"
)

// Sum is what findings have done to requests and consumers.
type Sum struct {
	Requests, Slow float64            // the slow ones are among the requests
	Consumers      map[string]float64 // by digest
}

// Plus returns h with the findings added. A silence and the rejections that it has become are the
// same requests.
func (h Sum) Plus(c Cluster) Sum {
	if len(c) == 0 {
		return h
	}
	sum := Sum{h.Requests, h.Slow, map[string]float64{}}
	var silent, other float64
	now := map[string]float64{}
	for _, f := range c {
		if f.Rate > 0 {
			silent += f.Harmed
		} else {
			other += f.Harmed
		}
		if f.Symptom.Class == Slow {
			sum.Slow += f.Harmed
		}
		for digest, n := range f.Consumers {
			if f.Symptom.OfCredentials() {
				n -= min(n, now[digest])
			}
			now[digest] += n
		}
	}
	maps.Copy(sum.Consumers, h.Consumers)
	for digest, n := range now {
		sum.Consumers[digest] += n
	}
	sum.Requests += max(silent, other)
	return sum
}

// And returns h with a multiple of other harm.
func (h Sum) And(o Sum, times float64) Sum {
	sum := Sum{h.Requests + times*o.Requests, h.Slow + times*o.Slow, map[string]float64{}}
	maps.Copy(sum.Consumers, h.Consumers)
	for digest, n := range o.Consumers {
		sum.Consumers[digest] += times * n
	}
	return sum
}

// A Victim is a consumer with its harmed requests.
type Victim struct {
	Digest   string `json:"digest"`
	Requests uint64 `json:"requests"`
}

// Victims returns the consumers, the worst hit first.
func (h Sum) Victims() (list []Victim) {
	for digest, n := range h.Consumers {
		if n = min(n, h.Requests); n >= HalfRequest {
			list = append(list, Victim{digest, uint64(n + HalfRequest)})
		}
	}
	slices.SortFunc(list, func(a, b Victim) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Digest, b.Digest))
	})
	return list
}
