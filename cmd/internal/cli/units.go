package cli

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// AcceptUnits lets durations have days, weeks and years, flags named "…-bytes" have units such as
// GB, and log levels and formats have capitals. The help then shows default durations as people type them.
func AcceptUnits(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if _, done := f.Value.(converted); done {
			return
		}
		switch kind := f.Value.Type(); {
		case kind == "duration":
			f.Value = converted{f.Value, func(text string) (string, error) {
				d, err := timerange.ParseDuration(text)
				return d.String(), err
			}}
			if d, err := time.ParseDuration(f.DefValue); err == nil {
				f.DefValue = asTyped(d)
			}
		case strings.HasPrefix(kind, "int") && strings.HasSuffix(f.Name, "-bytes"):
			f.Value = converted{f.Value, plainBytes}
		case f.Name == "log-level" || f.Name == "log-format" || f.Name == "output":
			f.Value = converted{f.Value, func(text string) (string, error) {
				return strings.Replace(strings.ToLower(text), "warning", "warn", 1), nil
			}}
		}
	})
}

// asTyped returns d in the largest unit that divides it, such as 400d, 36h or 90s.
func asTyped(d time.Duration) string {
	if d == 0 {
		return "0" // The help of a custom value leaves this default out.
	}
	units := []struct {
		name   string
		length time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}}
	for _, unit := range units {
		if d%unit.length == 0 {
			return strconv.FormatInt(int64(d/unit.length), 10) + unit.name
		}
	}
	return d.String()
}

// converted is a flag's value that rewrites its text before parsing it.
type converted struct {
	pflag.Value
	convert func(string) (string, error)
}

// Set implements pflag.Value.
func (c converted) Set(text string) error {
	text, err := c.convert(text)
	if err != nil {
		return err
	}
	return c.Value.Set(text)
}

var size = regexp.MustCompile(`^([\d.]+(?:e\+?\d+)?) ?(?:([kmgt])(i?))?b?$`)

// plainBytes converts a size to a number. As in Kubernetes, 1GB is 10^9 bytes and 1GiB is 2^30.
func plainBytes(text string) (string, error) {
	if _, err := strconv.ParseInt(text, 0, 64); err == nil {
		return text, nil
	}
	if m := size.FindStringSubmatch(strings.ToLower(text)); m != nil {
		n, err := strconv.ParseFloat(m[1], 64)
		base := map[string]float64{"": 1000, "i": 1024}[m[3]]
		if m[2] != "" {
			n *= math.Pow(base, float64(1+strings.Index("kmgt", m[2])))
		}
		if err == nil && n < math.MaxInt64 && (n >= 1 || n == 0) { // 0 often means no limit, so nothing rounds to it
			return strconv.FormatFloat(n, 'f', 0, 64), nil
		}
	}
	return "", errors.New("want a size such as 500MB, 10GB or 10GiB")
}
