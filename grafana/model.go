package grafana

// The part of Grafana's dashboard model that our dashboards use.
//
// Source: Grafana, "Dashboard JSON model", schema version 39.

// Dashboard is one dashboard.
type Dashboard struct {
	UID           string      `json:"uid"`
	Title         string      `json:"title"`
	Description   string      `json:"description"`
	Tags          []string    `json:"tags"`
	Timezone      string      `json:"timezone"`
	SchemaVersion int         `json:"schemaVersion"`
	Version       int         `json:"version"`
	Refresh       string      `json:"refresh"`
	Editable      bool        `json:"editable"`
	GraphTooltip  int         `json:"graphTooltip"` // 1 shares the crosshair
	Time          TimeRange   `json:"time"`
	Templating    Templating  `json:"templating"`
	Annotations   Annotations `json:"annotations"`
	Links         []Link      `json:"links"`
	Panels        []Panel     `json:"panels"`
}

// TimeRange is what a dashboard opens with.
type TimeRange struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Source names a provisioned data source.
type Source struct {
	Type string `json:"type"`
	UID  string `json:"uid"`
}

// Templating holds the variables.
type Templating struct {
	List []Variable `json:"list"`
}

// Variable is a choice at the top of a dashboard.
type Variable struct {
	Name       string `json:"name"`
	Label      string `json:"label"`
	Type       string `json:"type"`
	Datasource Source `json:"datasource,omitzero"`
	Query      string `json:"query"`
	Regex      string `json:"regex,omitempty"` // its groups "text" and "value" name a choice and say it
	Refresh    int    `json:"refresh"`         // 2 asks again when the time range changes
	Multi      bool   `json:"multi"`
	IncludeAll bool   `json:"includeAll"`
	AllValue   string `json:"allValue"`
	Sort       int    `json:"sort"`
	Current    any    `json:"current"`
}

// Link is a way from one dashboard to another.
type Link struct {
	Title       string   `json:"title"`
	Type        string   `json:"type"`
	Tags        []string `json:"tags"`
	AsDropdown  bool     `json:"asDropdown"`
	KeepTime    bool     `json:"keepTime"`
	IncludeVars bool     `json:"includeVars"`
}

// Annotations holds the queries for vertical lines.
type Annotations struct {
	List []Annotation `json:"list"`
}

// Annotation is one such query.
type Annotation struct {
	Name       string `json:"name"`
	Datasource Source `json:"datasource"`
	Enable     bool   `json:"enable"`
	IconColor  string `json:"iconColor"`
	Expr       string `json:"expr"`
	Step       string `json:"step"`
	TitleText  string `json:"titleFormat"`
	TextFormat string `json:"textFormat"`
	TagKeys    string `json:"tagKeys"`
}

// Panel is one panel, or a row with a title.
type Panel struct {
	ID          int         `json:"id"`
	Type        string      `json:"type"`
	Title       string      `json:"title"`
	Description string      `json:"description,omitempty"`
	Datasource  *Source     `json:"datasource,omitempty"`
	GridPos     GridPos     `json:"gridPos"`
	Targets     []Target    `json:"targets,omitempty"`
	FieldConfig FieldConfig `json:"fieldConfig"`
	Options     any         `json:"options,omitempty"`
	Transform   []any       `json:"transformations,omitempty"`
	Collapsed   *bool       `json:"collapsed,omitempty"`
}

// GridPos places a panel on the grid of 24 columns.
type GridPos struct {
	H int `json:"h"`
	W int `json:"w"`
	X int `json:"x"`
	Y int `json:"y"`
}

// Target is one query of a panel.
type Target struct {
	RefID        string `json:"refId"`
	Datasource   Source `json:"datasource"`
	Expr         string `json:"expr,omitempty"`
	Query        string `json:"query,omitempty"`    // a trace ID, for the Jaeger source
	Interval     string `json:"interval,omitempty"` // the least step, where samples are rare
	LegendFormat string `json:"legendFormat,omitempty"`
	Instant      bool   `json:"instant,omitempty"`
	Range        bool   `json:"range,omitempty"`
	Format       string `json:"format,omitempty"`
	Exemplar     bool   `json:"exemplar,omitempty"`
}

// FieldConfig says how values look.
type FieldConfig struct {
	Defaults  FieldDefaults `json:"defaults"`
	Overrides []any         `json:"overrides"`
}

// FieldDefaults holds unit, thresholds and the drawing style.
type FieldDefaults struct {
	Unit       string         `json:"unit,omitempty"`
	Decimals   *int           `json:"decimals,omitempty"`
	Min        *float64       `json:"min,omitempty"`
	Color      map[string]any `json:"color,omitempty"`
	Thresholds *Thresholds    `json:"thresholds,omitempty"`
	Custom     map[string]any `json:"custom,omitempty"`
	NoValue    string         `json:"noValue,omitempty"`
	Links      []DataLink     `json:"links,omitempty"`
	Mappings   []any          `json:"mappings,omitempty"`
}

// DataLink is where a click on a value leads to.
type DataLink struct {
	Title string `json:"title"`
	URL   string `json:"url"`
}

// Thresholds color values.
type Thresholds struct {
	Mode  string      `json:"mode"`
	Steps []Threshold `json:"steps"`
}

// Threshold is one step; the first has a nil value.
type Threshold struct {
	Color string   `json:"color"`
	Value *float64 `json:"value"`
}

var (
	metricsSource = Source{Type: "prometheus", UID: MetricsUID}
	zero          = 0.0
)

// grid lays panels out from left to right and wraps at 24 columns.
type grid struct {
	panels     []Panel
	x, y, rowH int
}

func (g *grid) add(p Panel, w, h int) {
	if g.x+w > 24 {
		g.x, g.y, g.rowH = 0, g.y+g.rowH, 0
	}
	p.ID = len(g.panels) + 1
	p.GridPos = GridPos{H: h, W: w, X: g.x, Y: g.y}
	if p.FieldConfig.Overrides == nil {
		p.FieldConfig.Overrides = []any{}
	}
	g.panels = append(g.panels, p)
	g.x += w
	g.rowH = max(g.rowH, h)
}

func (g *grid) row(title string) {
	if g.x > 0 {
		g.x, g.y, g.rowH = 0, g.y+g.rowH, 0
	}
	open := false
	g.add(Panel{Type: "row", Title: title, Collapsed: &open}, 24, 1)
}

// series draws lines over time, in shades of blue: Grafana's own palette would paint
// every fifth healthy line red.
func series(title, description, unit string, stacked bool, targets ...Target) Panel {
	custom := map[string]any{"lineWidth": 1, "fillOpacity": 0, "showPoints": "never", "spanNulls": false}
	if stacked {
		// No lines: that of zero errors would lie red on top of the stack.
		custom["lineWidth"], custom["fillOpacity"] = 0, 70
		custom["stacking"] = map[string]any{"mode": "normal", "group": "A"}
	}
	return Panel{
		Type: "timeseries", Title: title, Description: description, Datasource: &metricsSource, Targets: number(targets),
		FieldConfig: FieldConfig{Defaults: FieldDefaults{Unit: unit, Min: &zero, Custom: custom, Color: map[string]any{"mode": "shades", "fixedColor": colorOK}}},
		Options: map[string]any{
			"legend":  map[string]any{"displayMode": "table", "placement": "bottom", "calcs": []string{"lastNotNull", "max"}, "showLegend": true},
			"tooltip": map[string]any{"mode": "multi", "sort": "desc"},
		},
	}
}

// stat draws the newest value of a line, and the line below it.
func stat(title, description, unit, expr string, steps ...Threshold) Panel {
	// Without a color of its own, Grafana paints a value red from 80 on.
	d := FieldDefaults{Unit: unit, NoValue: "–", Color: map[string]any{"mode": "fixed", "fixedColor": colorOK}}
	if len(steps) > 0 {
		d.Thresholds = &Thresholds{Mode: "absolute", Steps: steps}
		d.Color = map[string]any{"mode": "thresholds"}
	}
	return Panel{
		Type: "stat", Title: title, Description: description, Datasource: &metricsSource,
		Targets:     number([]Target{{Expr: expr, Range: true}}),
		FieldConfig: FieldConfig{Defaults: d},
		Options: map[string]any{
			"colorMode": "value", "graphMode": "area", "textMode": "value",
			"reduceOptions": map[string]any{"calcs": []string{"lastNotNull"}, "fields": "", "values": false},
		},
	}
}

// warn paints a line only where it is above a threshold. Drawn as an area or a line of
// its own, the threshold would make a healthy panel red.
func (p Panel) warn(steps ...Threshold) Panel {
	d := &p.FieldConfig.Defaults
	d.Thresholds = &Thresholds{Mode: "absolute", Steps: append([]Threshold{{Color: colorOK}}, steps...)}
	d.Color = map[string]any{"mode": "thresholds", "seriesBy": "last"}
	d.Custom["gradientMode"] = "scheme"
	d.Custom["axisSoftMax"] = *steps[0].Value // all zeros would get an axis up to 100
	return p
}

// logScale draws values that span powers of ten.
func (p Panel) logScale() Panel {
	p.FieldConfig.Defaults.Custom["scaleDistribution"] = map[string]any{"type": "log", "log": 10}
	p.FieldConfig.Defaults.Min = nil // a log axis has no zero
	return p
}

// exemplars shows traces as dots on the panel. Its query must read a series that
// has them: those that nodes send, not the roll-ups.
func (p Panel) exemplars() Panel {
	for i := range p.Targets {
		p.Targets[i].Exemplar = true
	}
	return p
}

// heatmap draws the distribution of a native histogram over time.
//
// yAxis.min and max are set: without them Grafana 12 draws nothing for native
// histograms whose zero bucket is filled or whose buckets are custom.
func heatmap(title, description, unit, expr string, low, high float64) Panel {
	return Panel{
		Type: "heatmap", Title: title, Description: description, Datasource: &metricsSource,
		Targets:     number([]Target{{Expr: expr, Range: true, Format: "heatmap"}}),
		FieldConfig: FieldConfig{Defaults: FieldDefaults{Unit: unit, Custom: map[string]any{"scaleDistribution": map[string]any{"type": "linear"}}}},
		Options: map[string]any{
			"calculate":    false,
			"cellGap":      1,
			"color":        map[string]any{"mode": "scheme", "scheme": "Blues", "steps": 64, "exponent": 0.5, "scale": "exponential", "fill": colorOK, "reverse": false},
			"exemplars":    map[string]any{"color": "rgba(255,0,255,0.7)"},
			"filterValues": map[string]any{"le": 1e-9},
			"legend":       map[string]any{"show": true},
			"rowsFrame":    map[string]any{"layout": "auto"},
			"tooltip":      map[string]any{"mode": "single", "yHistogram": true, "showColorScale": false},
			"yAxis":        map[string]any{"axisPlacement": "left", "unit": unit, "min": low, "max": high, "reverse": false},
		},
	}
}

// Colors of answers, those of the page: blue is fine, yellow the client's fault, red a
// failure.
const (
	colorOK          = "#0072b2"
	colorClientError = "#e0b400"
	colorError       = "#d33a2c"
	colorWarning     = "orange"
	colorLimited     = "#7a8087"
)

// paint gives the series whose names match a color.
func (p Panel) paint(match, color string) Panel {
	p.FieldConfig.Overrides = append(p.FieldConfig.Overrides, map[string]any{
		"matcher":    map[string]any{"id": "byRegexp", "options": "/" + match + "/"},
		"properties": []any{map[string]any{"id": "color", "value": map[string]any{"mode": "fixed", "fixedColor": color}}},
	})
	return p
}

// byOutcome paints series that are named by their outcome.
func (p Panel) byOutcome() Panel {
	return p.paint("^ok$", colorOK).paint("^client_error$", colorClientError).paint("^error$", colorError).paint("^limited$", colorLimited)
}

// byState paints series that are named by the state of a member.
func (p Panel) byState() Panel {
	return p.paint("^alive$", colorOK).paint("^suspect$", colorWarning).paint("^(unreachable|down|dead)$", colorError).paint("^left$", colorLimited)
}

// byStatus paints series that are named by their status code.
func (p Panel) byStatus() Panel {
	return p.paint("^[123]", colorOK).paint("^4", colorClientError).paint("^(5|no answer)", colorError)
}

// opens has a click on a value lead to the dashboard of a node, endpoint, backend or
// revision. label names it; in a table that is the title of a column.
func (p Panel) opens(what, label string) Panel {
	dashboard := what
	if what == "revision" {
		dashboard = "rollout"
	}
	value := "${__field.labels." + label + ":percentencode}"
	if p.Type == "table" {
		value = "${__data.fields." + label + ":percentencode}"
	}
	p.FieldConfig.Defaults.Links = append(p.FieldConfig.Defaults.Links,
		DataLink{Title: "Open the " + what, URL: "/d/binnacle-" + dashboard + "?var-" + what + "=" + value + "&${__url_time_range}"})
	return p
}

// hide keeps a column of a table for links alone.
func (p Panel) hide(column string) Panel {
	p.FieldConfig.Overrides = append(p.FieldConfig.Overrides, map[string]any{
		"matcher":    map[string]any{"id": "byName", "options": column},
		"properties": []any{map[string]any{"id": "custom.hidden", "value": true}},
	})
	return p
}

// reads shows a value as a word.
func (p Panel) reads(value, word string) Panel {
	p.FieldConfig.Defaults.Mappings = []any{map[string]any{"type": "value", "options": map[string]any{value: map[string]any{"text": word, "index": 0}}}}
	return p
}

// column names a column of a table and its unit; the key is the label, or
// "Value #A" for the first query.
type column struct{ key, title, unit string }

// table lists the newest value of several queries side by side, a row for each
// set of labels.
func table(title, description string, columns []column, targets ...Target) Panel {
	names, order, overrides := map[string]any{}, map[string]any{}, []any{}
	for i, c := range columns {
		names[c.key], order[c.key] = c.title, i
		if c.unit != "" {
			props := []any{map[string]any{"id": "unit", "value": c.unit}}
			if c.unit == "percentunit" {
				props = append(props,
					map[string]any{"id": "custom.cellOptions", "value": map[string]any{"type": "color-background", "mode": "basic"}},
					map[string]any{"id": "thresholds", "value": Thresholds{Mode: "absolute", Steps: []Threshold{{Color: "transparent"}, above(0.01, colorWarning), above(0.05, colorError)}}})
			}
			overrides = append(overrides, map[string]any{"matcher": map[string]any{"id": "byName", "options": c.title}, "properties": props})
		}
	}
	for i := range targets {
		targets[i].Instant, targets[i].Range, targets[i].Format = true, false, "table"
	}
	return Panel{
		Type: "table", Title: title, Description: description, Datasource: &metricsSource, Targets: number(targets),
		FieldConfig: FieldConfig{Defaults: FieldDefaults{Unit: "none", NoValue: "–"}, Overrides: overrides},
		Options:     map[string]any{"showHeader": true, "cellHeight": "sm", "footer": map[string]any{"show": false}},
		Transform: []any{
			map[string]any{"id": "merge", "options": map[string]any{}},
			map[string]any{"id": "organize", "options": map[string]any{"excludeByName": map[string]any{"Time": true}, "indexByName": order, "renameByName": names}},
		},
	}
}

// sortedBy opens a table with the highest values of a column on top.
func (p Panel) sortedBy(column string) Panel {
	p.Options.(map[string]any)["sortBy"] = []any{map[string]any{"displayName": column, "desc": true}}
	return p
}

func number(targets []Target) []Target {
	for i := range targets {
		targets[i].RefID = string(rune('A' + i))
		targets[i].Datasource = metricsSource
	}
	return targets
}
