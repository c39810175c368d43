package activity

import (
	"log/slog"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// This file has what only tests call.

// Engine lets a metrics store without a history stand for a remote engine: it takes roll-ups as series.
func Engine(s *metrics.Store) Rollups { return newTSDB(s, slog.New(slog.DiscardHandler)) }
