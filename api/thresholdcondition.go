package api

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ThresholdCondition says when a threshold fires.
type ThresholdCondition struct {
	// Measure is requests, share, p50, p90, p95 or p99.
	Measure string `json:"measure"`
	// Of is a result, a status such as 402, or a class such as 5xx. A share needs it, and a quantile has none.
	// The results are served, client_error, rejected, failed and abandoned.
	Of string `json:"of,omitempty"`
	// Comparison is above or below. The value itself does not fire.
	Comparison string `json:"comparison"`
	// Value is a number of requests, a share from 0 to 1, or seconds.
	Value float64 `json:"value"`
	// Window is in seconds. It has whole minutes, up to a day.
	Window float64 `json:"window"`
}

// The measures beside the quantiles, and the comparisons.
const (
	MeasureRequests = "requests"
	MeasureShare    = "share"

	Above = "above"
	Below = "below"
)

var (
	measuredQuantiles = map[string]float64{"p50": 0.5, "p90": 0.9, "p95": 0.95, "p99": 0.99}
	countedResults    = []string{"served", "client_error", "rejected", "failed", "abandoned"}

	statusOrClass = regexp.MustCompile(`^[1-5](\d\d|xx)$`)
	conditionForm = regexp.MustCompile(`^(share of )?(\S+) (above|below) (\S+) in (\S+)$`)
)

// Quantile returns that of a measure of latency, such as 0.95, and else 0.
func (c ThresholdCondition) Quantile() float64 { return measuredQuantiles[c.Measure] }

// Length returns the window.
func (c ThresholdCondition) Length() time.Duration { return time.Duration(c.Window) * time.Second }

// Check says what is wrong with c.
func (c ThresholdCondition) Check() error {
	const minute, day = 60, 24 * 60 * 60

	isLatency := c.Quantile() > 0
	switch {
	case !isLatency && c.Measure != MeasureRequests && c.Measure != MeasureShare:
		return fmt.Errorf("measure %.20q: want requests, share, p50, p90, p95 or p99", c.Measure)
	case isLatency && c.Of != "":
		return fmt.Errorf("%s is of all selected requests: use a filter to select a status", c.Measure)
	case (c.Of != "" || c.Measure == MeasureShare) && !slices.Contains(countedResults, c.Of) && !statusOrClass.MatchString(c.Of):
		return fmt.Errorf("%.20q is no status such as 402 or 5xx, and none of %s", c.Of, strings.Join(countedResults, ", "))
	case c.Comparison != Above && c.Comparison != Below:
		return fmt.Errorf("comparison %.20q: want above or below", c.Comparison)
	case !(c.Window >= minute && c.Window <= day) || math.Mod(c.Window, minute) != 0:
		return fmt.Errorf("a window of %v s: want whole minutes, from 1m to 24h", c.Window)
	}
	return c.checkValue()
}

func (c ThresholdCondition) checkValue() error {
	const largest, longest = 1e12, 3600

	isAbove := c.Comparison == Above
	switch {
	case !(c.Value >= 0 && c.Value <= largest):
		return fmt.Errorf("value %v: want a number from 0 on", c.Value)
	case c.Measure == MeasureShare && (c.Value > 1 || isAbove && c.Value == 1):
		return fmt.Errorf("a share is never above 100%%, so %s %s makes no alert", c.Comparison, c.Format(c.Value))
	case c.Value == 0 && !isAbove:
		return errors.New("nothing is below 0: for no request at all, use below 1")
	case c.Quantile() > 0 && (c.Value < 0.001 || c.Value > longest):
		return fmt.Errorf("a latency of %v s: want 1ms to 1h", c.Value)
	}
	return nil
}

// String returns a text such as "requests below 10 in 5m", "402 above 0 in 1m", "share of failed above 5% in 1h"
// or "p95 above 1s in 5m".
func (c ThresholdCondition) String() string {
	what := c.Measure
	switch {
	case c.Measure == MeasureShare:
		what = "share of " + c.Of
	case c.Of != "":
		what = c.Of
	}
	return fmt.Sprintf("%s %s %s in %s", what, c.Comparison, c.Format(c.Value), c.WindowText())
}

// WindowText returns a text such as 5m or 24h.
func (c ThresholdCondition) WindowText() string {
	if c.Length()%time.Hour == 0 {
		return fmt.Sprintf("%dh", c.Length()/time.Hour)
	}
	return fmt.Sprintf("%dm", c.Length()/time.Minute)
}

// Format writes a value in the unit of the measure.
func (c ThresholdCondition) Format(value float64) string {
	const precision = 1e4

	switch {
	case c.Quantile() > 0:
		return time.Duration(math.Round(value*1e6) * 1e3).String()
	case c.Measure == MeasureShare:
		return strconv.FormatFloat(math.Round(100*value*precision)/precision, 'f', -1, 64) + "%"
	}
	return strconv.FormatFloat(value, 'f', -1, 64)
}

// ParseThresholdCondition reads what String writes.
func ParseThresholdCondition(text string) (c ThresholdCondition, err error) {
	parts := conditionForm.FindStringSubmatch(strings.Join(strings.Fields(strings.ToLower(text)), " "))
	if parts == nil {
		return c, fmt.Errorf(`%.100q: want a condition such as "requests below 10 in 5m", "402 above 0 in 5m", `+
			`"share of failed above 5%% in 10m" or "p95 above 1s in 5m"`, text)
	}
	c.Measure, c.Comparison = parts[2], parts[3]
	switch {
	case parts[1] != "":
		c.Measure, c.Of = MeasureShare, parts[2]
	case c.Measure != MeasureRequests && c.Quantile() == 0:
		c.Measure, c.Of = MeasureRequests, parts[2]
	}
	if c.Value, err = c.parseValue(parts[4]); err != nil {
		return c, fmt.Errorf("value %.20q: want a number for requests, a percentage such as 5%% for a share, and a duration such as 1s for a quantile", parts[4])
	}
	window, err := time.ParseDuration(strings.Replace(parts[5], "1d", "24h", 1))
	if err != nil {
		return c, fmt.Errorf("window %.20q: want a duration such as 5m or 24h", parts[5])
	}
	c.Window = window.Seconds()
	return c, c.Check()
}

func (c ThresholdCondition) parseValue(text string) (float64, error) {
	if c.Quantile() > 0 {
		d, err := time.ParseDuration(text)
		return d.Seconds(), err
	}
	number, isPercentage := strings.CutSuffix(text, "%")
	if isPercentage != (c.Measure == MeasureShare) {
		return 0, strconv.ErrSyntax
	}
	value, err := strconv.ParseFloat(number, 64)
	if isPercentage {
		value /= 100
	}
	return value, err
}

// Round is Format for a value that was measured. It has three significant digits, unless it is a count.
func (c ThresholdCondition) Round(value float64) string {
	if c.Measure != MeasureRequests {
		value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', 3, 64), 64) // It reads what it has written.
	}
	return c.Format(value)
}

// ParseHours returns the hours of a threshold for texts such as mon-fri, 09:00-17:00 and Europe/Berlin, or nil
// if it has neither days nor hours. The manager checks them.
func ParseHours(days, hours, zone string) *SilenceRepeat {
	if days == "" && hours == "" {
		return nil
	}
	from, until, _ := strings.Cut(cmp.Or(hours, "00:00-24:00"), "-")
	return &SilenceRepeat{Weekdays: strings.Split(cmp.Or(days, "day"), ","), From: from, Until: until, TimeZone: cmp.Or(zone, "UTC")}
}
