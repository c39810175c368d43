package thresholds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

const (
	// prefix begins the keys of thresholds in the control state.
	prefix = "thresholds/"
	// maxThresholds bounds the stored ones, and again those of flags.
	maxThresholds = 200
	// maxName and maxFilters are in bytes.
	maxName, maxFilters = 60, 2000
)

// selectors are the filters that choose the service, and counted the others that a threshold can have.
var (
	selectors = []string{filter.Service, filter.Environment, filter.Group}
	counted   = []string{filter.Method, filter.Route, filter.RoutePrefix, filter.Backend, filter.Node, filter.Revision, filter.StatusCode, filter.Reason}
)

// A record is the stored form of a threshold. Its filters lack those that have chosen the group.
type record struct {
	api.ThresholdSetting
	Group binnacle.Group `json:"group"`
	By    string         `json:"by,omitempty"`
	At    time.Time      `json:"at,omitzero"`

	isFlag bool
}

func kindOf(directory func() services.Directory) objects.Kind[record] {
	return objects.Kind[record]{
		Prefix: prefix, Plural: "thresholds", Limit: maxThresholds, Version: record.version,
		Group: func(r *record) *binnacle.Group { return &r.Group }, Services: directory,
		Audit: func(ctx context.Context, _ string, old, changed record) {
			feature.Changed(ctx, "threshold", old.String(), changed.String())
		},
	}
}

// recordOf checks a setting, and returns it without a group, beside the choice of that.
func recordOf(s api.ThresholdSetting) (r record, _ services.Choice, _ error) {
	params, err := url.ParseQuery(string(s.Filters))
	if err != nil {
		return r, services.Choice{}, fmt.Errorf("filters: %w", err)
	}
	choice := services.ChoiceOf(params)
	for name, values := range params {
		params[name] = slices.Compact(slices.Sorted(slices.Values(values)))
		if slices.Contains(selectors, strings.TrimPrefix(name, filter.Not)) {
			delete(params, name)
		}
	}
	r.ThresholdSetting = s
	r.Filters = api.Filters(params.Encode())
	r.Name, r.Severity = strings.TrimSpace(s.Name), cmp.Or(s.Severity, api.Warning)
	if err := r.check(); err != nil {
		return r, choice, err
	}
	if r.Hours != nil {
		r.Hours = new(newWatch(r).hours.Repeat())
	}
	return r, choice, nil
}

func (r record) check() error {
	switch {
	case len(r.Name) > maxName || r.Name != binnacle.Line(r.Name):
		return fmt.Errorf("name: want one line of at most %d bytes", maxName)
	case len(r.Filters) > maxFilters:
		return fmt.Errorf("the filters have more than %d bytes: use a prefix or an exclusion", maxFilters)
	case r.Severity != api.Warning && r.Severity != api.Critical:
		return fmt.Errorf("severity %.20q: want warning or critical", r.Severity)
	}
	if err := binnacle.CheckName("id", r.ID); err != nil && r.ID != "" {
		return err
	}
	if r.Hours != nil {
		if _, err := silences.NewSchedule(*r.Hours); err != nil {
			return fmt.Errorf("hours: %w", err)
		}
	}
	return cmp.Or(r.Condition.Check(), r.checkFilters())
}

func (r record) checkFilters() error {
	params := r.params()
	for name := range params {
		switch bare := strings.TrimPrefix(name, filter.Not); {
		case bare == filter.Consumer:
			return errors.New("consumers are not counted by the minute, so a threshold cannot select them")
		case !slices.Contains(counted, bare):
			return fmt.Errorf("%.40q is no filter: want one of %s", name, strings.Join(slices.Concat(selectors, counted), ", "))
		case bare == filter.Reason && r.Condition.Quantile() > 0:
			return errors.New("latency is not measured by reason: select a status")
		}
	}
	_, err := filter.Parse(params)
	return err
}

func (r record) params() url.Values {
	params, _ := url.ParseQuery(string(r.Filters)) // recordOf has written them.
	return params
}

func (r record) version() string {
	if r.ID == "" || r.isFlag {
		return ""
	}
	return etag.Of(r.String())
}

// String returns a threshold for the audit log, or "" for the zero value.
func (r record) String() string {
	if r.Severity == "" {
		return ""
	}
	text := strings.TrimPrefix(r.Name+": "+r.text(), ": ") + ", " + string(r.Severity)
	if r.Hours != nil {
		text += ", " + r.Hours.String()
	}
	return text
}

// isBound reports whether the buckets of a stock KrakenD can decide a latency.
func isBound(seconds float64) bool { return slices.Contains(krakend.Bounds(), seconds) }

// checkBound refuses a latency that a stock KrakenD cannot decide.
func checkBound(c api.ThresholdCondition) error {
	if c.Quantile() == 0 || isBound(c.Value) {
		return nil
	}
	var values []string
	for _, bound := range krakend.Bounds() {
		values = append(values, c.Format(bound))
	}
	next, _ := slices.BinarySearch(krakend.Bounds(), c.Value)
	nearest := strings.Join(values[max(next-1, 0):min(next+1, len(values))], " or ")
	return fmt.Errorf("use %s in place of %s: a stock KrakenD reports only how many requests took longer than %s",
		nearest, c.Format(c.Value), strings.Join(values, ", "))
}
