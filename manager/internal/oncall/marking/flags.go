package marking

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// A flagMark is a value of --mark. It holds in each group that its names choose.
type flagMark struct {
	importance.Mark
	text   string
	choice services.Choice
}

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

	head, settings := objects.CutSettings(text)
	for name, values := range settings {
		switch {
		case !slices.Contains([]string{filter.Service, filter.Environment, filter.Group, backend}, name):
			return f, fmt.Errorf("%.40q is no setting: want service, environment, group or backend", name)
		case len(values) > 1 || values[0] == "":
			return f, errors.New(name + " needs exactly one value")
		}
	}
	level, route, _ := strings.Cut(head, " ")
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
