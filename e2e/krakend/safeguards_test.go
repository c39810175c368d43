//go:build e2e

package krakend

import (
	"fmt"
	"maps"
	"slices"
)

// splitSafeguards separates the settings that guard against losing or hoarding messages
// from the rest of the commands, and counts them. They are compared on their own, so that
// accepting a difference in them hides no other.
func splitSafeguards(commands []Command) (rest []Command, safeguards Headers) {
	counts := map[string]int{}
	for _, c := range commands {
		if c.Method == "basic.qos" {
			counts[fmt.Sprint("prefetch ", c.Prefetch, c.Options)]++
			continue
		}
		if mode, ok := c.Properties["delivery-mode"]; ok {
			counts["delivery-mode "+mode[0]]++
			c.Properties = maps.Clone(c.Properties)
			delete(c.Properties, "delivery-mode")
		}
		if i := slices.Index(c.Options, "no-ack"); i >= 0 {
			counts["no-ack"]++
			c.Options = slices.Concat(c.Options[:i], c.Options[i+1:])
		}
		rest = append(rest, c)
	}
	safeguards = Headers{}
	for name, n := range counts {
		safeguards[name] = []string{fmt.Sprint(n)}
	}
	return rest, safeguards
}
