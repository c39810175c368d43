package mistakes

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file finds the settings with which KrakenD serves without telemetry. No verdict and no incident can follow then.

// telemetrySettings has the types that krakend-otel decodes. One value of another type turns the whole block off.
type telemetrySettings struct {
	Name        string   `json:"service_name"`
	Version     string   `json:"service_version"`
	Environment string   `json:"deploy_env"`
	SkipPaths   []string `json:"skip_paths"`
	Period      int      `json:"metric_reporting_period"`
	SampleRate  float64  `json:"trace_sample_rate"`
	Exporters   struct {
		OTLP       []exporter `json:"otlp"`
		Prometheus []exporter `json:"prometheus"`
	} `json:"exporters"`
	Layers struct {
		Global  layer `json:"global"`
		Proxy   layer `json:"proxy"`
		Backend struct {
			Metrics layer `json:"metrics"`
			Traces  layer `json:"traces"`
		} `json:"backend"`
	} `json:"layers"`
}

type exporter struct {
	Name           string `json:"name"`
	Host           string `json:"host"`
	Port           int    `json:"port"`
	UsesHTTP       bool   `json:"use_http"`
	LacksMetrics   bool   `json:"disable_metrics"`
	LacksTraces    bool   `json:"disable_traces"`
	Period         uint   `json:"custom_metric_reporting_period"`
	ProcessMetrics bool   `json:"process_metrics"`
	GoMetrics      bool   `json:"go_metrics"`
}

type layer struct {
	LacksMetrics      bool        `json:"disable_metrics"`
	LacksTraces       bool        `json:"disable_traces"`
	LacksPropagation  bool        `json:"disable_propagation"`
	LacksStage        bool        `json:"disable_stage"`
	RoundTrip         bool        `json:"round_trip"`
	ReadPayload       bool        `json:"read_payload"`
	Connection        bool        `json:"detailed_connection"`
	ReportsHeaders    bool        `json:"report_headers"`
	SkipHeaders       []string    `json:"skip_headers"`
	Convention        string      `json:"semantic_convention"`
	Attributes        []attribute `json:"static_attributes"`
	MetricsAttributes []attribute `json:"metrics_static_attributes"`
	TracesAttributes  []attribute `json:"traces_static_attributes"`
}

type attribute struct{ Key, Value string }

// readTelemetry returns the settings of a file. why says why KrakenD goes without them, or is "".
func readTelemetry(f *effective.File) (s telemetrySettings, why string) {
	block := f.Blocks[effective.TelemetryBlock]
	text, _ := json.Marshal(block) // It was decoded from JSON.
	if wrong, isWrong := errors.AsType[*json.UnmarshalTypeError](json.Unmarshal(text, &s)); isWrong {
		mayBeReference := wrong.Value == "string" && effective.HasReference(block)
		switch {
		case mayBeReference:
		case wrong.Field == "":
			return s, "it is no object"
		case wrong.Field == "metric_reporting_period":
			return s, "its metric_reporting_period is no whole number of seconds"
		default:
			return s, "its " + wrong.Field + " has the wrong type"
		}
	}
	isTaken := map[string]bool{}
	for _, e := range slices.Concat(s.Exporters.OTLP, s.Exporters.Prometheus) {
		if isTaken[e.Name] {
			return s, "two of its exporters have the same name"
		}
		isTaken[e.Name] = true
	}
	return s, ""
}

func (s telemetrySettings) sendsRequests() bool {
	return !s.Layers.Global.LacksMetrics && slices.ContainsFunc(s.Exporters.OTLP, func(e exporter) bool { return !e.LacksMetrics })
}

func (f *finder) telemetry() {
	const block = effective.TelemetryBlock

	pointer := f.File.PointerTo(block)
	now, why := readTelemetry(f.File)
	if why != "" {
		f.say(Broken, nil, pointer, "KrakenD cannot use %s, because %s, so it stops exporting", block, why)
		return
	}
	if f.Running == nil || now.sendsRequests() {
		return
	}
	was, why := readTelemetry(f.Running)
	switch hasExporters := len(now.Exporters.OTLP)+len(now.Exporters.Prometheus) > 0; {
	case why != "" || !was.sendsRequests():
	case f.File.Blocks[block] != nil && !hasExporters:
		f.say(Broken, nil, pointer, "%s has no exporters left, so KrakenD stops exporting", block)
	default:
		f.say(Suspect, nil, pointer, "KrakenD stops exporting the metrics of requests by OTLP, so the manager can judge no deploy and find no incident")
	}
}
