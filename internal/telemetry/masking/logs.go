package masking

import (
	"math"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// The receiver has enforced its limits, and masking adds no element.
var noLimits = wire.Limits{Elements: math.MaxInt32, Attributes: math.MaxInt32, Depth: math.MaxInt32}

// Logs returns a masked copy of arriving log records.
func Logs(l *wire.Logs) (*wire.Logs, error) {
	ld, err := new(plog.ProtoUnmarshaler).UnmarshalLogs(l.AppendRequest(nil))
	if err != nil {
		return nil, err
	}
	var p pass
	for _, res := range ld.ResourceLogs().All() {
		p.attributes(res.Resource().Attributes(), redact.PlaceOf, false)
		for _, scope := range res.ScopeLogs().All() {
			if masksItself(scope.Scope().Name()) {
				continue
			}
			for _, r := range scope.LogRecords().All() {
				p.value("", r.Body(), freeText, redact.PlaceInLog, false)
				p.attributes(r.Attributes(), redact.PlaceInLog, false)
			}
		}
	}
	encoded, err := new(plog.ProtoMarshaler).MarshalLogs(ld)
	if err != nil {
		return nil, err
	}
	masked := new(wire.Logs)
	_, err = masked.Decode(encoded, noLimits)
	return masked, err
}
