package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
)

// A kept recording is a directory with one OTLP export in each file.
const spansFile = "spans.otlp"

func metricsFile(service string) string { return service + ".otlp" }

var recordedServices = []string{binnacle.ServiceGateway, binnacle.ServiceAgent}

// record returns the recording that -recording has, or makes one and keeps it there. Two recordings differ
// by a tenth in their size, so only runs with the same one can be compared.
func record(ctx context.Context, o options) (*recording, error) {
	made, err := os.Stat(filepath.Join(o.recording, spansFile))
	if err == nil {
		fmt.Printf("The recording is of %s. Remove %s to make a new one.\n", made.ModTime().Format(time.DateTime), o.recording)
		return loadRecording(o.recording)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r, err := recordNode(ctx, o)
	if err != nil {
		return nil, err
	}
	return r, r.save(o.recording)
}

// save writes the spans last, because their file marks a whole recording.
func (r *recording) save(dir string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, service := range recordedServices {
		body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(r.metrics[service])
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, metricsFile(service)), body, 0o644); err != nil {
			return err
		}
	}
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(r.spans)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, spansFile), body, 0o644)
}

func loadRecording(dir string) (*recording, error) {
	r := &recording{service: binnacle.ServiceGateway, metrics: map[string]pmetric.Metrics{}}
	for _, service := range recordedServices {
		md, err := readExport(dir, metricsFile(service), new(pmetric.ProtoUnmarshaler).UnmarshalMetrics)
		if err != nil {
			return nil, err
		}
		r.metrics[service] = md
	}
	var err error
	r.spans, err = readExport(dir, spansFile, new(ptrace.ProtoUnmarshaler).UnmarshalTraces)
	return r, err
}

func readExport[T any](dir, name string, decode func([]byte) (T, error)) (export T, err error) {
	body, err := os.ReadFile(filepath.Join(dir, name))
	if err == nil {
		export, err = decode(body)
	}
	if err != nil {
		return export, fmt.Errorf("read %s of the recording: %w; remove %s to make a new one", name, err, dir)
	}
	return export, nil
}
