package metrics

import (
	"github.com/prometheus/prometheus/storage"
)

// targetInfoEvery is how often the attributes of a resource are stored again:
// often enough that a query's look-back of five minutes always finds them.
const targetInfoEvery = 60_000 // ms

var targetInfoNamed = &named{key: familyKey{kind: kindGauge}, name: targetInfo}

// targetInfo stores a resource's other attributes as labels of a series with the
// value 1. It does not report a refusal, because the sender did not send this point.
func (w *writer) targetInfo(res *resource, t int64) {
	if res.info == nil || t < res.infoAt+targetInfoEvery && t >= res.infoAt {
		return
	}
	if res.infoTo == nil || res.infoTo.dead.Load() {
		w.labels.list = append(w.labels.list[:0], res.info...)
		lbls, err := w.labels.build(targetInfo, res.base, kindUnknown)
		if err != nil {
			return
		}
		if res.infoTo, err = w.s.table.intern(&Series{}, lbls, res.owner); err != nil {
			return
		}
		w.s.meta.add(targetInfoNamed, "The resource attributes of a sender.")
	}
	if err := res.infoTo.appendFloat(w.app, t, 1, storage.AppendV2Options{}); err == nil {
		res.infoAt = t
	}
}
