package thresholds

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
)

// A flagThreshold is a value of --alert-threshold. It holds in each group that its names choose.
type flagThreshold struct {
	record
	text   string
	choice services.Choice
}

// CheckFlags says what is wrong with the values of --alert-threshold.
func CheckFlags(values []string) error {
	_, err := parseFlags(values)
	return err
}

func parseFlags(values []string) (all []flagThreshold, _ error) {
	if len(values) > maxThresholds {
		return nil, fmt.Errorf("--alert-threshold is given %d times: want at most %d", len(values), maxThresholds)
	}
	for _, text := range values {
		if strings.TrimSpace(text) == "" {
			continue
		}
		f, err := parseFlag(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("--alert-threshold %.200q: %w", text, err)
		}
		all = append(all, f)
	}
	return all, nil
}

// parseFlag reads a text such as "requests below 10 in 5m route=POST /checkout service=shop severity=critical".
func parseFlag(text string) (f flagThreshold, err error) {
	condition, settings := objects.CutSettings(text)
	take := func(name string) string {
		defer settings.Del(name)
		return strings.Join(settings[name], ",")
	}
	s := api.ThresholdSetting{Name: take("name"), Severity: api.Severity(take("severity"))}
	if s.Condition, err = api.ParseThresholdCondition(condition); err != nil {
		return f, err
	}
	s.Hours = api.ParseHours(take("days"), take("hours"), take("zone"))
	for name, values := range settings {
		if slices.Contains(values, "") {
			return f, errors.New(name + " needs a value")
		}
	}
	s.Filters = api.Filters(settings.Encode())
	f.text = text
	f.record, f.choice, err = recordOf(s)
	return f, err
}

// records returns one for each service that the flag chooses.
func (f flagThreshold) records(d services.Directory) (all []record) {
	for _, g := range objects.GroupsOf(d, f.choice) {
		r := f.record
		r.Group, r.isFlag = g, true
		r.ID = fmt.Sprintf("f-%08x", uint32(xxhash.Sum64String(filter.GroupText(g)+" "+r.String())))
		all = append(all, r)
	}
	return all
}
