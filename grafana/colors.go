package grafana

import (
	"slices"
	"strings"
)

// Colors of responses, those of the page: blue is fine, yellow the client's fault, red a
// failure.
const (
	colorOK          = "#0072b2"
	colorClientError = "#e0b400"
	colorError       = "#d33a2c"
	colorWarning     = "orange"
	colorLimited     = "#7a8087"
)

// hues tell lines apart. Grafana's own palette would paint every fifth healthy line red. All are
// of medium lightness, so that they show on both themes.
var hues = [8]string{"#3d9bd9", "#4dbf8a", "#a274d6", "#b8a832", "#45d1dc", "#e08fd3", "#8e969e", "#a67c52"}

// shades returns the i-th hue. Lines that share it get different shades.
func shades(i int) map[string]any {
	return map[string]any{"mode": "shades", "fixedColor": hues[i%len(hues)]}
}

// hashBits are the sets of characters that pick a line's hue. Bit i of its index is set if the
// line's name has an odd number of characters from set i. The digits 0 to 7 all differ, and so
// do neighboring numbers such as a canary's revision and the one before it.
var hashBits = [3]string{"1357a-el-o", "236-8c-in-s", "4-79e-hm-pr-u"}

// huesByName gives each line the hue of its name, if the names come from labels and have no
// colors of their own. A node or revision then has the same hue on every panel.
//
// Grafana has no custom palettes, so each hue is an override with a regular expression. That
// tests only the bits that are set, since the last override that matches wins.
func (p Panel) huesByName() Panel {
	if p.Type != "timeseries" || !strings.Contains(p.Targets[0].LegendFormat, "{{") || p.painted() {
		return p
	}
	p.FieldConfig.Overrides = slices.DeleteFunc(p.FieldConfig.Overrides, func(o any) bool { return matcherOf(o) == "byFrameRefID" })
	for i := 1; i < len(hues); i++ {
		pattern := "/^"
		for bit, set := range hashBits {
			if i>>bit&1 == 1 {
				pattern += strings.ReplaceAll("(?!(([^S]*[S]){2})*[^S]*$)", "S", set)
			}
		}
		p = p.overrideBy("byRegexp", pattern+"/", "color", shades(i))
	}
	return p
}

// painted reports whether paint was used on p.
func (p Panel) painted() bool {
	return slices.ContainsFunc(p.FieldConfig.Overrides, func(o any) bool {
		return matcherOf(o) == "byRegexp" && o.(map[string]any)["properties"].([]any)[0].(map[string]any)["id"] == "color"
	})
}

func matcherOf(override any) any { return override.(map[string]any)["matcher"].(map[string]any)["id"] }

// paint gives the series whose names match a color.
func (p Panel) paint(match, color string) Panel {
	return p.overrideBy("byRegexp", "/"+match+"/", "color", map[string]any{"mode": "fixed", "fixedColor": color})
}

// warn tints the background above each threshold. The axis reaches the first one only when a
// line comes near it, so a healthy panel has no tint.
func (p Panel) warn(steps ...Threshold) Panel {
	d := &p.FieldConfig.Defaults
	d.Thresholds = &Thresholds{Mode: "absolute", Steps: append([]Threshold{{Color: "transparent"}}, steps...)}
	d.Custom["thresholdsStyle"] = map[string]any{"mode": "area"}
	d.Custom["axisSoftMax"] = *steps[0].Value / 2 // all zeros would get an axis up to 100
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

// byFailure paints series that are named by what went wrong.
func (p Panel) byFailure() Panel {
	return p.paint("^(failed|refused)$", colorError).paint("^timed out$", colorWarning).paint("^canceled$", colorLimited)
}
