package remote

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	jsoniter "github.com/json-iterator/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

// decodeAnswer reads the envelope of the Prometheus HTTP API. It uses the JSON
// library of Prometheus itself, since decoding is most of what the manager adds
// to the time of a panel.
func decodeAnswer[T any](body []byte) (data T, warnings annotations.Annotations, err error) {
	var answer struct {
		Status   string
		Data     T
		Warnings []string
	}
	if err := jsoniter.Unmarshal(body, &answer); err != nil || answer.Status != "success" {
		return data, nil, fmt.Errorf("its response is not from a Prometheus API: %.100q", body)
	}
	for _, w := range answer.Warnings {
		warnings.Add(errors.New(w))
	}
	return answer.Data, warnings, nil
}

// decodeResult reads the answer to a query.
func decodeResult(body []byte) (parser.Value, annotations.Annotations, error) {
	data, warnings, err := decodeAnswer[struct {
		ResultType parser.ValueType
		Result     jsoniter.RawMessage
	}](body)
	if err != nil {
		return nil, nil, err
	}
	it := jsoniter.ParseBytes(jsoniter.ConfigDefault, data.Result)
	var v parser.Value
	switch data.ResultType {
	case parser.ValueTypeScalar:
		p := readFloat(it)
		v = promql.Scalar{T: p.T, V: p.F}
	case parser.ValueTypeVector:
		v = vectorOf(readSeries(it))
	case parser.ValueTypeMatrix:
		v = readSeries(it)
	default:
		return nil, nil, fmt.Errorf("its result has the unknown type %.40q", data.ResultType)
	}
	if it.Error != nil {
		return nil, nil, fmt.Errorf("its result is malformed: %w", it.Error)
	}
	return v, warnings, nil
}

// readSeries reads a matrix, or a vector as series of one point.
func readSeries(it *jsoniter.Iterator) promql.Matrix {
	m := promql.Matrix{}
	each(it, func() {
		var s promql.Series
		float := func() { s.Floats = append(s.Floats, readFloat(it)) }
		histogram := func() { s.Histograms = append(s.Histograms, readHistogram(it)) }
		for field := it.ReadObject(); field != "" && it.Error == nil; field = it.ReadObject() {
			switch field {
			case "metric":
				var ls map[string]string
				it.ReadVal(&ls)
				s.Metric = labelsOf(ls)
			case "value":
				float()
			case "values":
				each(it, float)
			case "histogram":
				histogram()
			case "histograms":
				each(it, histogram)
			default:
				it.Skip()
			}
		}
		if len(s.Floats)+len(s.Histograms) > 0 {
			m = append(m, s)
		}
	})
	return m
}

// labelsOf leaves out labels of absurd length, on which package labels panics.
func labelsOf(m map[string]string) labels.Labels {
	for name, value := range m {
		if len(name)+len(value) > 1<<20 {
			delete(m, name)
		}
	}
	return labels.FromMap(m)
}

func each(it *jsoniter.Iterator, element func()) {
	for it.Error == nil && it.ReadArray() {
		element()
	}
}

// readPoint reads [time, value], the value by calling value, and returns Unix ms.
func readPoint(it *jsoniter.Iterator, value func()) (t int64) {
	if it.ReadArray() {
		t = int64(math.Round(it.ReadFloat64() * 1e3))
		if it.ReadArray() {
			value()
			if !it.ReadArray() {
				return t
			}
		}
	}
	it.ReportError("point", "want [time, value]")
	return t
}

func readFloat(it *jsoniter.Iterator) (p promql.FPoint) {
	p.T = readPoint(it, func() {
		var err error
		if p.F, err = strconv.ParseFloat(string(it.ReadStringAsSlice()), 64); err != nil {
			it.ReportError("point", "want a number")
		}
	})
	return p
}

func readHistogram(it *jsoniter.Iterator) promql.HPoint {
	var h model.SampleHistogram
	t := readPoint(it, func() { it.ReadVal(&h) })
	var buckets []bucket
	for _, b := range h.Buckets {
		if b != nil {
			buckets = append(buckets, bucket{float64(b.Lower), float64(b.Upper), float64(b.Count)})
		}
	}
	return promql.HPoint{T: t, H: histogramOf(float64(h.Count), float64(h.Sum), buckets)}
}

func vectorOf(m promql.Matrix) promql.Vector {
	v := make(promql.Vector, 0, len(m))
	for _, s := range m {
		for _, p := range s.Floats {
			v = append(v, promql.Sample{Metric: s.Metric, T: p.T, F: p.F})
		}
		for _, p := range s.Histograms {
			v = append(v, promql.Sample{Metric: s.Metric, T: p.T, H: p.H})
		}
	}
	return v
}

func scalarOf(v promql.Vector, at time.Time) promql.Scalar {
	if len(v) != 1 {
		return promql.Scalar{T: at.UnixMilli(), V: math.NaN()}
	}
	return promql.Scalar{T: v[0].T, V: v[0].F}
}
