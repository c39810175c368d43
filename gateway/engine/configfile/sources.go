package configfile

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// RenderSources renders a flexible configuration from its sources alone. It reads
// no file and no environment variable of this machine. The limits of a rendering
// catch slips, so a caller with a stranger's template must also bound the process.
func RenderSources(s api.Sources) ([]byte, *api.Fault) {
	include := func(name string) (string, error) {
		if text, ok := s.Files[partialName(name)]; ok {
			return text, nil
		}
		return "", fmt.Errorf("the partial %q is not among the stored sources: a push stores only the partials that were included", name)
	}
	env := func(name string) (string, error) {
		if value, ok := s.Env[name]; ok {
			return value, nil
		}
		return "", fmt.Errorf("the variable %q is not among the stored sources: a push stores only the variables that were read", name)
	}
	out, err := render(s, functions(include, env), renderLimits)
	if err != nil {
		return nil, faultOf(s, err)
	}
	return out, nil
}

func partialName(name string) string { return api.PartialsFolder + path.Clean(name) }

// settingsError is a file of settings that is no JSON object.
type settingsError struct {
	file string
	err  error
}

func (e *settingsError) Error() string { return fmt.Sprintf("%s: %v", e.file, e.err) }

func render(s api.Sources, funcs template.FuncMap, within limits) ([]byte, error) {
	within.bound(funcs)
	t := template.New("config").Funcs(funcs)
	_, err := t.New(s.Main).Parse(s.Files[s.Main])
	errs, vars := []error{err}, map[string]any{}
	for _, file := range slices.Sorted(maps.Keys(s.Files)) {
		if name, ok := strings.CutPrefix(file, api.TemplatesFolder); ok {
			_, err := t.New(name).Parse(s.Files[file])
			errs = append(errs, err)
		} else if name, ok := strings.CutPrefix(file, api.SettingsFolder); ok {
			text, _ := krakendfile.Written([]byte(s.Files[file]))
			settings, err := decodeSettings(text)
			if err != nil {
				errs = append(errs, &settingsError{file, err})
			}
			vars[strings.TrimSuffix(name, ".json")] = settings
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, defined := range t.Templates() {
		printDigitsInActions(defined.Root)
		askBudget(defined.Root)
	}
	var out bounded
	if err := t.ExecuteTemplate(&out, s.Main, vars); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// templatePlace is how errors of text/template begin. Their columns count from 0.
var templatePlace = regexp.MustCompile(`^template: ([^:]+):(\d+)(?::(\d+))?: `)

// faultOf finds the file and the line of an error of render. The error may quote
// the sources, so it goes into the detail only.
func faultOf(s api.Sources, err error) *api.Fault {
	f := &api.Fault{Stage: krakendfile.StageParse, Message: "the template cannot be rendered"}
	detail := err.Error()
	var settings *settingsError
	if m := templatePlace.FindStringSubmatch(detail); m != nil {
		if f.File = m[1]; f.File != s.Main {
			f.File = api.TemplatesFolder + f.File
		}
		f.Line, _ = strconv.Atoi(m[2])
		column, _ := strconv.Atoi(m[3])
		f.Column, detail = column+1, detail[len(m[0]):]
	} else if errors.As(err, &settings) {
		f.File, f.Message, detail = settings.file, "settings must be a JSON object", settings.err.Error()
		text, _ := krakendfile.Written([]byte(s.Files[f.File]))
		if syntax := krakendfile.CheckSyntax(text); syntax != nil {
			f.Line, f.Column = syntax.Line, syntax.Column
		}
	}
	f.Detail = fmt.Sprintf("%s: %.500s", f.Message, detail)
	return f
}
