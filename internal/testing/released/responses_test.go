package released

import (
	"encoding/json"
	"testing"
)

func TestMatch(t *testing.T) {
	f := func(got, want string, same bool) {
		t.Helper()
		var pair [2]any
		if err := json.Unmarshal([]byte("["+got+","+want+"]"), &pair); err != nil {
			t.Fatal(err)
		}
		if err := match("", pair[0], pair[1]); (err == nil) != same {
			t.Errorf("match(%s, %s): got %v; want a match: %v", got, want, err, same)
		}
	}
	f(`{"a": [2, 1], "new": 1}`, `{"a": [1, 2]}`, true)
	f(`{}`, `{"a": 0}`, false)
	f(`{"a": {}}`, `{"a": 0}`, false)
	f(`[1, 2]`, `[1, 1]`, false)
	f(`[1, 1]`, `[1]`, false)
	f(`{"items": [1, 2]}`, `{"items": [2]}`, true)
	f(`{"items": []}`, `{"items": [2]}`, false)
	f(`{"data": {"result": ["0.30000000000000004"]}}`, `{"data": {"result": ["0.3"]}}`, true)
	f(`{"data": {"result": ["0.31"]}}`, `{"data": {"result": ["0.3"]}}`, false)
}
