package api

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// ParseSteps reads the steps of a rollout with their bakes, such as
// "1/2m,50%/2m,100%/5m".
func ParseSteps(text string) ([]NewStep, error) {
	var steps []NewStep
	for part := range strings.SplitSeq(text, ",") {
		s, err := parseStep(strings.TrimSpace(part))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", part, err)
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// parseStep reads 1/2m or 10%/30s.
func parseStep(text string) (NewStep, error) {
	var s NewStep
	size, bake, ok := strings.Cut(text, "/")
	if !ok {
		return s, errors.New("want a number of nodes and a bake time, such as 1/2m or 10%/2m")
	}
	d, err := timerange.ParseDuration(bake)
	if err != nil || d < 0 {
		return s, fmt.Errorf("%q is not a duration such as 90s or 2m", bake)
	}
	s.Bake = d.Seconds()
	if percent, ok := strings.CutSuffix(size, "%"); ok {
		if s.Percent, err = strconv.ParseFloat(percent, 64); err != nil || !(s.Percent > 0 && s.Percent <= 100) {
			return s, fmt.Errorf("%q is not a percentage up to 100%%", size)
		}
		return s, nil
	}
	if s.Nodes, err = strconv.Atoi(size); err != nil || s.Nodes < 1 {
		return s, fmt.Errorf("%q is not a positive number of nodes", size)
	}
	return s, nil
}
