package wire

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestExemplarsCostNoPoints(t *testing.T) {
	const points, perPoint = 400, 64

	md := pmetric.NewMetrics()
	sum := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptySum()
	for i := range points {
		p := sum.DataPoints().AppendEmpty()
		p.SetIntValue(int64(i))
		for range perPoint {
			p.Exemplars().AppendEmpty().SetIntValue(1)
		}
	}
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(md)
	if err != nil {
		t.Fatal(err)
	}
	var m Metrics
	omitted, err := m.Decode(body, Limits{Elements: 1000, Attributes: 10, Events: 10, Depth: 10})
	if err != nil || omitted != (Omitted{}) || m.Points() != points {
		t.Fatalf("got %d points, and %+v left out: %v; want all %d", m.Points(), omitted, err, points)
	}
	kept := 0
	for _, p := range m.Resources[0].Metrics[0].Points {
		kept += len(p.Exemplars)
	}
	if kept != 500 {
		t.Errorf("got %d exemplars; want the 500 that the limit allows", kept)
	}
}
