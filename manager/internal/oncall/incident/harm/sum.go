package harm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// Sum is what has happened to requests and consumers. Its maps are never changed.
type Sum struct {
	Kinds     map[api.HarmKind]float64
	Consumers map[string]float64 // by digest
}

// Requests adds up all kinds.
func (h Sum) Requests() (n float64) {
	for _, count := range h.Kinds {
		n += max(count, 0)
	}
	return n
}

// Plus returns h with the findings added. A silence and the rejections that it has become are the
// same requests.
func (h Sum) Plus(c Cluster) Sum {
	added := Sum{map[api.HarmKind]float64{}, map[string]float64{}}
	silent := map[api.HarmKind]float64{}
	for _, f := range c {
		if f.Rate > 0 {
			silent[f.HarmKind()] += f.Harmed
		} else {
			added.Kinds[f.HarmKind()] += f.Harmed
		}
		for digest, n := range f.Consumers {
			if f.Symptom.OfCredentials() {
				n -= min(n, added.Consumers[digest])
			}
			added.Consumers[digest] += n
		}
	}
	for kind, n := range silent {
		added.Kinds[kind] = max(added.Kinds[kind], n)
	}
	return h.And(added, 1)
}

// And returns h with a multiple of other harm.
func (h Sum) And(o Sum, times float64) Sum {
	return Sum{plus(h.Kinds, o.Kinds, times), plus(h.Consumers, o.Consumers, times)}
}

func plus[K comparable](a, b map[K]float64, times float64) map[K]float64 {
	sum := make(map[K]float64, len(a))
	maps.Copy(sum, a)
	for key, n := range b {
		sum[key] += times * n
	}
	return sum
}

// Counts rounds the requests of each kind.
func (h Sum) Counts() (counts api.HarmCounts) {
	for kind, n := range h.Kinds {
		if n >= HalfRequest {
			counts = counts.Plus(api.HarmCounts{kind: uint64(n + HalfRequest)})
		}
	}
	return counts
}

// A Victim is a consumer with its harmed requests.
type Victim struct {
	Digest   string `json:"digest"`
	Requests uint64 `json:"requests"`
}

// Victims returns the consumers, the worst hit first.
func (h Sum) Victims() (list []Victim) {
	all := h.Requests()
	for digest, n := range h.Consumers {
		if n = min(n, all); n >= HalfRequest {
			list = append(list, Victim{digest, uint64(n + HalfRequest)})
		}
	}
	slices.SortFunc(list, func(a, b Victim) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Digest, b.Digest))
	})
	return list
}
