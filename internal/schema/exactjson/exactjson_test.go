package exactjson

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestNarrow(t *testing.T) {
	for text, exact := range map[json.Number]bool{
		"0": true, "-0.0": true, "1.50": true, "1E3": true, "0.1": true, "9007199254740992": true,
		"9007199254740993": false, "0.12345678901234567891": false, "1e999": false, "1e-999": false,
	} {
		if _, narrowed := Narrow(text).(float64); narrowed != exact {
			t.Errorf("Narrow(%s): got %#v", text, Narrow(text))
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	for _, seed := range []string{"", "{", `{"a": [1.0, 1234567890123456789]} `, "1 2", "{}}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var exact, want, got any
		if err := Unmarshal(data, &exact); (err == nil) != json.Valid(data) {
			t.Fatalf("Unmarshal(%q): got %v", data, err)
		}
		if json.Unmarshal(data, &want) != nil {
			return
		}
		text, _ := json.Marshal(Narrow(exact))
		if json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q became %s", data, text)
		}
	})
}
