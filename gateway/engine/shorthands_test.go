package engine

import (
	"context"
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Check says every reason why raw would be refused: it parses with positions,
// initializes and builds completely, without opening a port. nil means that
// Apply would take it. It never panics and leaves nothing running.
//
// References (${env:NAME}, ${file:PATH}) count as present: their values are
// known on the nodes only.
func Check(ctx context.Context, raw []byte) []api.Fault {
	faults, _ := check(ctx, raw)
	return faults
}

// Warnings lists the accepted settings that have no effect or a surprising one. It is
// empty for what does not parse.
func Warnings(raw []byte) []api.Fault {
	s, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil
	}
	f := read(s, krakendfile.ToCheck)
	table.Survey(f, false)
	f.Sort()
	return f.Warnings
}

func check(ctx context.Context, raw []byte) (faults, warnings []api.Fault) {
	s, err := krakendfile.NewSource("", raw)
	if err != nil {
		return FaultsOf(err), nil
	}
	return Inspect(ctx, s, false)
}

// TelemetrySettingsOf reads the telemetry settings of a configuration without
// building it.
func TelemetrySettingsOf(raw []byte) (TelemetrySettings, error) {
	cfg, err := readService(raw)
	if err != nil {
		return TelemetrySettings{}, fmt.Errorf("read the telemetry settings: %w", err)
	}
	s, _, err := otel.Read(cfg.ExtraConfig)
	return s, err
}

// ApplyWithin is Apply with a leave.
func (e *Engine) ApplyWithin(ctx context.Context, raw []byte, ref api.RevisionRef, leave Leave) error {
	c, err := Parse(raw)
	if err != nil {
		return err
	}
	return e.ApplyConfig(ctx, c, ref, &leave)
}
