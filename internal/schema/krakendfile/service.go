package krakendfile

import (
	"encoding/json"
	"maps"
	"strings"
)

// ReadService reads only the service-level keys of a configuration. That is much
// faster than Read, and all that an agent needs.
func ReadService(s *Source) *File {
	var doc map[string]json.RawMessage
	if json.Unmarshal(s.JSON, &doc) != nil || doc == nil {
		return Read(s, ToRun) // which says what is wrong
	}
	maps.DeleteFunc(doc, func(k string, _ json.RawMessage) bool {
		return strings.EqualFold(k, "endpoints") || strings.EqualFold(k, "async_agent")
	})
	rest, err := json.Marshal(doc)
	if err != nil { // it was read a moment ago
		return Read(s, ToRun)
	}
	return Read(s.With(rest), ToRun)
}
