package agent

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// ownInterval is the least time between two exports of the agent's own
	// metrics; a bake makes only the worker's more frequent.
	ownInterval = 10 * time.Second
	// maxOwnSeries bounds such an export. There are some thirty.
	maxOwnSeries = 200
)

// ownProcess lists the process metrics that the agent exports.
var ownProcess = []string{"go_goroutines", "process_cpu_seconds_total", "process_open_fds", "process_resident_memory_bytes"}

// exportOwnMetrics exports the agent's own counters through the relay until ctx ends.
func (a *Agent) exportOwnMetrics(ctx context.Context) {
	buildinfo.Register(a.opts.Metrics)
	for {
		if sleep.For(ctx, max(a.supervisor.interval(), ownInterval)) != nil {
			return
		}
		a.exportOwn()
	}
}

// exportOwn exports once, if the node is enrolled.
func (a *Agent) exportOwn() {
	if a.identity.Load() == nil {
		return
	}
	body, err := ownMetrics(a.opts.Metrics, "agent-"+strconv.FormatInt(a.started.UnixMilli(), 36), a.started, time.Now())
	if err != nil {
		a.log.Warn("could not export the agent's own metrics", "err", err)
		return
	}
	a.relay.Put("/v1/metrics", "application/x-protobuf", body)
}

// ownMetrics encodes the counters and gauges of set, and some of the process,
// as one OTLP request. Histograms and what is beyond maxOwnSeries are left out.
func ownMetrics(set *metrics.Set, instance string, started, now time.Time) ([]byte, error) {
	var text, process bytes.Buffer
	set.WritePrometheus(&text)
	metrics.WriteProcessMetrics(&process)
	for line := range bytes.Lines(process.Bytes()) {
		for _, name := range ownProcess {
			if bytes.HasPrefix(line, []byte(name+" ")) {
				text.Write(line)
			}
		}
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(&text)
	if err != nil {
		return nil, fmt.Errorf("read the agent's own metrics: %w", err)
	}

	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	attrs := rm.Resource().Attributes()
	attrs.PutStr("service.name", binnacle.ServiceAgent)
	attrs.PutStr("service.version", binnacle.Version)
	attrs.PutStr("service.instance.id", instance)
	if host, err := os.Hostname(); err == nil {
		attrs.PutStr("host.name", host)
	}
	sm := rm.ScopeMetrics().AppendEmpty()
	sm.Scope().SetName("github.com/binnacle-project/binnacle/gateway/agent")
	sm.Scope().SetVersion(binnacle.Version)

	series := 0
	for _, name := range slices.Sorted(maps.Keys(families)) {
		samples := families[name].GetMetric()
		samples = samples[:min(len(samples), maxOwnSeries-series)]
		if len(samples) == 0 || strings.HasSuffix(name, "_bucket") {
			continue
		}
		series += len(samples)
		points := addMetric(sm, name)
		for _, sample := range samples {
			p := points.AppendEmpty()
			p.SetStartTimestamp(pcommon.NewTimestampFromTime(started))
			p.SetTimestamp(pcommon.NewTimestampFromTime(now))
			p.SetDoubleValue(sample.GetUntyped().GetValue())
			for _, l := range sample.GetLabel() {
				p.Attributes().PutStr(l.GetName(), l.GetValue())
			}
		}
	}
	body, err := pmetricotlp.NewExportRequestFromMetrics(md).MarshalProto()
	if err != nil {
		return nil, fmt.Errorf("encode the agent's own metrics: %w", err)
	}
	return body, nil
}

// addMetric adds a counter or a gauge to sm. The text has no types, so the name decides.
func addMetric(sm pmetric.ScopeMetrics, name string) pmetric.NumberDataPointSlice {
	m := sm.Metrics().AppendEmpty()
	m.SetName(name)
	if !strings.HasSuffix(name, "_total") {
		return m.SetEmptyGauge().DataPoints()
	}
	sum := m.SetEmptySum()
	sum.SetIsMonotonic(true)
	sum.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	return sum.DataPoints()
}
