package harm

import "time"

const (
	// Tick is the time between two verdicts.
	Tick = 2 * time.Second
	// TickDelay lets the reports of a tick's last moment arrive.
	TickDelay = 100 * time.Millisecond
	// ExportInterval is how often nodes report by default.
	ExportInterval = 10 * time.Second
	// ReportDelay is how long before a tick the requests may lie that it sees first.
	ReportDelay = ExportInterval + Tick
	// Together is how far apart the symptoms of one event may begin.
	Together = 15 * time.Second
	// Day ignores changes of the clock.
	Day = 24 * time.Hour
	// BlockLength is the time within which requests are not taken to be independent.
	BlockLength = 30 * time.Second
)
