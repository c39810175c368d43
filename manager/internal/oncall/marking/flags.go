package marking

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// A flagMark is a value of --mark. It holds in each group that its names choose.
type flagMark struct {
	importance.Mark
	text   string
	choice services.Choice
}

// settingName matches the beginning of a setting. Its value reaches to the next, so a name can have spaces.
var settingName = regexp.MustCompile(`\s+([a-z]+)=`)

// CheckFlags says what is wrong with the values of --mark.
func CheckFlags(values []string) error {
	_, err := parseFlags(values)
	return err
}

func parseFlags(values []string) (all []flagMark, _ error) {
	if len(values) > maxMarks {
		return nil, fmt.Errorf("--mark is given %d times: want at most %d; use prefixes", len(values), maxMarks)
	}
	for _, text := range values {
		if strings.TrimSpace(text) == "" {
			continue
		}
		f, err := parseFlag(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("--mark %.200q: %w", text, err)
		}
		all = append(all, f)
	}
	// A mark for one environment outweighs one for all, so it comes later.
	slices.SortStableFunc(all, func(a, b flagMark) int { return a.narrowness() - b.narrowness() })
	return all, nil
}

// parseFlag reads a text such as "vital POST /orders service=shop environment=production".
func parseFlag(text string) (f flagMark, err error) {
	const backend = "backend"

	parts := settingName.Split(text, -1)
	settings := url.Values{}
	for i, match := range settingName.FindAllStringSubmatch(text, -1) {
		name, value := match[1], strings.Trim(parts[i+1], `"'`)
		switch {
		case !slices.Contains([]string{filter.Service, filter.Environment, filter.Group, backend}, name):
			return f, fmt.Errorf("%.40q is no setting: want service, environment, group or backend", name)
		case value == "" || settings.Has(name):
			return f, errors.New(name + " needs exactly one value")
		}
		settings.Set(name, value)
	}
	level, route, _ := strings.Cut(parts[0], " ")
	f = flagMark{text: text, choice: services.ChoiceOf(settings)}
	f.Mark, err = importance.New(api.MarkLevel(level), route, settings.Get(backend))
	return f, err
}

func (f flagMark) narrowness() (n int) {
	for _, narrows := range []bool{f.choice.Services.Narrows(), f.choice.Environments.Narrows(), f.choice.Groups.Narrows()} {
		if narrows {
			n++
		}
	}
	return n
}

// groups returns the present groups of the services that a flag chooses.
func (f flagMark) groups(d services.Directory) []binnacle.Group {
	heirs := d.Heirs()
	var groups []binnacle.Group
	for _, m := range d.Select(f.choice).Members {
		groups = append(groups, heirs.Of(m.Group))
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}
