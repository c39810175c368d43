// Package exactjson decodes JSON without rounding its numbers. Package json decodes a number into a
// float64, which turns an id of 19 digits into that of another record.
package exactjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
)

// Unmarshal is like json.Unmarshal, but stores a number in an interface value as a json.Number.
func Unmarshal(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	err := d.Decode(v)
	if err == nil && len(bytes.TrimLeft(data[d.InputOffset():], " \t\r\n")) == 0 {
		return nil
	}
	// A Decoder has other errors for a text that ends early, and none for one that goes on.
	return cmp.Or(json.Unmarshal(data, new(json.RawMessage)), err)
}

// Narrow replaces each json.Number in a decoded value by a float64 if that has the same digits.
// Scripts, conditions and templates calculate only with those. It changes lists and objects in place.
func Narrow(v any) any {
	return ReplaceNumbers(v, func(n json.Number) any {
		if f, exact := Float(n); exact {
			return f
		}
		return n
	})
}

// ReplaceNumbers replaces each json.Number in a decoded value. It changes lists and objects in place.
func ReplaceNumbers(v any, replace func(json.Number) any) any {
	switch v := v.(type) {
	case json.Number:
		return replace(v)
	case []any:
		for i, item := range v {
			v[i] = ReplaceNumbers(item, replace)
		}
	case map[string]any:
		for key, item := range v {
			v[key] = ReplaceNumbers(item, replace)
		}
	}
	return v
}

// Float returns the float64 that is nearest to n, and reports whether it is written with the same digits.
func Float(n json.Number) (f float64, exact bool) {
	f, err := n.Float64()
	return f, err == nil && significantDigits(string(n)) == significantDigits(strconv.FormatFloat(f, 'e', -1, 64))
}

func significantDigits(number string) string {
	if exponent := strings.IndexAny(number, "eE"); exponent >= 0 {
		number = number[:exponent]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "-0")
}
