package timerange

import (
	"errors"
	"regexp"
	"strconv"
	"time"
)

var (
	longUnit    = regexp.MustCompile(`[\d.]+[dwy]`)
	hoursOfUnit = map[byte]float64{'d': 24, 'w': 7 * 24, 'y': 365 * 24}
)

// ParseDuration is time.ParseDuration with Prometheus's further units: d, w and y.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(longUnit.ReplaceAllStringFunc(text, func(part string) string {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		return strconv.FormatFloat(n*hoursOfUnit[part[len(part)-1]], 'f', -1, 64) + "h"
	}))
	if err != nil {
		return 0, errors.New("want a duration such as 90s, 36h or 15d")
	}
	return d, nil
}

// Duration is ParseDuration for a duration that must not be negative.
func Duration(text string) (time.Duration, bool) {
	d, err := ParseDuration(text)
	return d, err == nil && d >= 0
}
