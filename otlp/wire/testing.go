package wire

import (
	"math"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// This file has what only the tests of other packages call.

// FromPdata converts md, without applying limits.
func FromPdata(md pmetric.Metrics) (*Metrics, error) {
	b, err := pmetricotlp.NewExportRequestFromMetrics(md).MarshalProto()
	if err != nil {
		return nil, err
	}
	m := new(Metrics)
	return m, m.Read(b, Limits{Elements: math.MaxInt, Attributes: math.MaxInt, Depth: math.MaxInt})
}

// TracesFromPdata converts td, without applying limits.
func TracesFromPdata(td ptrace.Traces) (*Traces, error) {
	b, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		return nil, err
	}
	t := new(Traces)
	return t, t.Read(b, Limits{Elements: math.MaxInt, Attributes: math.MaxInt, Events: math.MaxInt, Depth: math.MaxInt})
}
