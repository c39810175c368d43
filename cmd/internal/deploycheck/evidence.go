package deploycheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file says what a file was compared with, and what can have blinded the check.

// A Source says whose traffic a history has.
type Source struct {
	Group binnacle.Group
	// Services has the names of the group's unmanaged gateways, and Environments has their environments.
	Services, Environments []string
}

func (s Source) String() string {
	switch {
	case len(s.Services) > 0 && len(s.Environments) > 0:
		return "the service " + words.And(s.Services) + " in " + words.And(s.Environments)
	case len(s.Services) > 0:
		return "the service " + words.And(s.Services)
	case s.Group != "":
		return "the group " + string(s.Group)
	}
	return "unmanaged gateways"
}

func (c *check) doubt(format string, args ...any) {
	sentence := "Warning: " + fmt.Sprintf(format, args...) + "."
	if !slices.Contains(c.doubts, sentence) {
		c.doubts = append(c.doubts, sentence)
	}
}

func (c *check) evidence() string {
	h := c.History
	var requests uint64
	for _, e := range h.Endpoints {
		requests += e.Requests
	}
	text := fmt.Sprintf("The manager has no requests of the last 30 days for %s.", c.Source)
	if h.Days > 0 {
		text = fmt.Sprintf("The manager has %s to %s of %s, on %d of the last %d days.",
			plural(requests, "request"), words.Plural(len(h.Endpoints), "endpoint"), c.Source, min(h.Days, MaxDays), MaxDays)
	}
	text += " The file was read as " + c.Gateway.Title() + " runs it."
	if h.Days < c.MinDays {
		text += fmt.Sprintf(" With fewer than %s, an endpoint without requests may still be in use.", words.Plural(c.MinDays, "day"))
	}
	if h.Unnamed > 0 {
		text += fmt.Sprintf(" The manager has lost the endpoints of %s, because there were too many.", plural(h.Unnamed, "more request"))
	}
	switch {
	case c.old == nil:
		text += " Without the old file, lost authentication, limits, headers and CORS settings were not looked for."
	case len(c.old.Endpoints) == 0:
		c.doubt("the --old file has no endpoints, so nothing that an endpoint loses could be found; give the rendered file that runs")
	}
	// KrakenD Enterprise has blocks that hold templates of bodies.
	if c.Gateway != effective.Enterprise && templateAction.Match(c.New.Source.JSON) {
		c.doubt("the file looks like a template, whose values were not compared; render it first")
	}
	if len(c.Unset) > 0 {
		c.doubt("the templates were rendered without a value for %s; give the job the variables that the gateway has", words.And(c.Unset))
	}
	c.doubtNames()
	c.doubtSkippedPaths()
	c.doubtVariables()
	return strings.Join(append([]string{text}, c.doubts...), " ")
}

func telemetrySetting(f *effective.File, key string) any {
	block, _ := f.Blocks[effective.TelemetryBlock].(map[string]any)
	return block[key]
}

// doubtNames warns if the file is that of another service or environment than the traffic.
func (c *check) doubtNames() {
	const maxBytes = 100
	compare := func(noun string, written any, reported []string) {
		name, _ := written.(string)
		if name != "" && len(c.Source.Services) > 0 && !slices.Contains(reported, name) && !effective.HasReference(name) {
			c.doubt("the file names the %s %q, and this is not its traffic; choose it with --%s", noun, words.Clip(name, maxBytes), noun)
		}
	}
	service := telemetrySetting(c.now, "service_name")
	if service == nil && c.now.Blocks[effective.TelemetryBlock] != nil {
		service = c.now.Keys["name"] // KrakenD reports this name in place of a missing one.
	}
	compare("service", service, c.Source.Services)
	if len(c.Source.Environments) > 0 { // KrakenD reports deploy_env only from 2.11 on.
		compare("environment", telemetrySetting(c.now, "deploy_env"), c.Source.Environments)
	}
}

// running returns the file whose traffic the manager has, as far as the check knows.
func (c *check) running() *effective.File { return cmp.Or(c.old, c.now) }

// skipped returns the endpoints of the running file that report no traffic, because skip_paths names them.
func (c *check) skipped() (names []string) {
	paths, _ := telemetrySetting(c.running(), "skip_paths").([]any)
	isSkipped := map[string]bool{}
	for _, path := range paths {
		isSkipped[route.Identity(" "+route.Template(fmt.Sprint(path)))] = true
	}
	for _, e := range c.running().Endpoints {
		if isSkipped[strings.TrimPrefix(e.Identity, e.Method())] {
			names = append(names, e.Name)
		}
	}
	return names
}

func (c *check) doubtSkippedPaths() {
	if names := c.skipped(); len(names) > 0 {
		c.doubt("skip_paths hides the traffic of %s", listOf(names))
	}
}

// doubtVariables warns of the variables by which KrakenD replaces a top-level key. It sees only those of this machine.
func (c *check) doubtVariables() {
	var names []string
	for _, name := range c.Variables {
		key, isForKrakenD := strings.CutPrefix(name, "KRAKEND_")
		if isForKrakenD && slices.Contains(judgedScalars, strings.ToLower(key)) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		c.doubt("the check reads only the file, and does not apply %s from this environment", words.And(slices.Sorted(slices.Values(names))))
	}
}

// judgedScalars are the top-level keys that a variable can replace, and on which a finding depends.
var judgedScalars = []string{"timeout", "write_timeout", "response_header_timeout", "output_encoding", "disable_rest", "version", "name"}
