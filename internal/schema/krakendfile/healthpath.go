package krakendfile

import (
	"cmp"
	"encoding/json"
)

// keyNodeHealthPath is the key in the router block by which Merge passes the health path of the
// node's own file to the engine.
const keyNodeHealthPath = "@node_health_path"

// keepHealthPath returns the extra_config of rev with the health path of mine, if rev would take
// that path away. Load balancers and probes are set up for the node's own file.
func keepHealthPath(rev, mine map[string]json.RawMessage) (json.RawMessage, bool) {
	_, _, own := healthPathOf(mine)
	extra, router, path := healthPathOf(rev)
	if own == "" || own == path {
		return nil, false
	}
	quoted, _ := json.Marshal(own) // a string always encodes
	same := func(a, b string) bool { return a == b }
	router = edit(objectOrEmpty(router), map[string]json.RawMessage{keyNodeHealthPath: quoted}, same)
	return edit(objectOrEmpty(extra), map[string]json.RawMessage{"router": router}, same), true
}

// HealthPath returns the path of a configuration's health endpoint, or "" if that is disabled.
func HealthPath(raw []byte) string {
	var config map[string]json.RawMessage
	_ = json.Unmarshal(raw, &config) // The engine reports a faulty file.
	_, _, path := healthPathOf(config)
	return path
}

// healthPathOf returns a configuration's extra_config, its router block, and its health path.
// The path is empty if the health endpoint is disabled.
func healthPathOf(config map[string]json.RawMessage) (extra, router json.RawMessage, path string) {
	extra, _ = lookFold(config, keyExtraConfig)
	var blocks map[string]json.RawMessage
	var settings struct {
		Disabled bool   `json:"disable_health"`
		Path     string `json:"health_path"`
	}
	// The engine reports values of the wrong type.
	_ = json.Unmarshal(extra, &blocks)
	_ = json.Unmarshal(blocks["router"], &settings)
	if settings.Disabled {
		return extra, blocks["router"], ""
	}
	return extra, blocks["router"], cmp.Or(settings.Path, "/__health")
}

// objectOrEmpty returns raw if it is a JSON object, and an empty one otherwise.
func objectOrEmpty(raw json.RawMessage) json.RawMessage {
	if _, ok := value(raw).(map[string]any); ok {
		return raw
	}
	return json.RawMessage("{}")
}
