package replication

import "github.com/VictoriaMetrics/metrics"

type meters struct {
	logged, sent *metrics.Counter // bytes
	dropped      *metrics.Counter // frames

	passed, incomplete *metrics.Counter // queries
}

func newMeters(set *metrics.Set) meters {
	return meters{
		logged:     set.GetOrCreateCounter("binnacle_replication_logged_bytes_total"),
		sent:       set.GetOrCreateCounter("binnacle_replication_sent_bytes_total"),
		dropped:    set.GetOrCreateCounter("binnacle_replication_dropped_frames_total"),
		passed:     set.GetOrCreateCounter(`binnacle_replication_queries_total{result="passed"}`),
		incomplete: set.GetOrCreateCounter(`binnacle_replication_queries_total{result="incomplete"}`),
	}
}

func (r *Replicator) registerGauges() {
	set := r.o.Metrics
	set.GetOrCreateGauge("binnacle_replication_log_bytes", func() float64 { return float64(r.own.bytes()) })
	set.GetOrCreateGauge("binnacle_replication_lag_seconds", func() float64 { return r.History().Lag })
	set.GetOrCreateGauge("binnacle_replication_hole_seconds", func() float64 { return r.status().allHoles().Length().Seconds() })
}
