package forward

import (
	"fmt"
	"strings"
)

// signal is metrics, traces or logs.
type signal uint8

const (
	metricsSignal signal = iota
	tracesSignal
	logsSignal
	numSignals
)

func (s signal) String() string { return [numSignals]string{"metrics", "traces", "logs"}[s] }

func parseSignals(text string) (on [numSignals]bool, err error) {
	for name := range strings.SplitSeq(text, ",") {
		switch strings.TrimSpace(name) {
		case "metrics":
			on[metricsSignal] = true
		case "traces":
			on[tracesSignal] = true
		case "logs":
			on[logsSignal] = true
		default:
			return on, fmt.Errorf("signal %q: want metrics, traces or logs, or a comma-separated list of them", name)
		}
	}
	return on, nil
}
