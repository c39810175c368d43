package krakendfile

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// Fit compares values with the Go types that they will be decoded into. Decoders
// stop at the first that does not fit, or skip it; Fit finds all of them,
// and the keys that nothing reads.
type Fit struct {
	Report *Report
	Stage  string
	// Loose takes what KrakenD's parser converts: "8080" for 8080, one value for
	// a list of one.
	Loose bool
	// Exact says that keys are read in their exact case only.
	Exact bool
	// AllowOff makes a wrong type a warning if the value [MeansOff]. It is for blocks
	// whose settings are all off by default, and whose readers skip wrong types.
	AllowOff bool
	// Unread is asked about each key that the type does not have. It may be nil.
	Unread KeyJudge
	// Closed makes an unknown key a fault, even if it is a comment.
	Closed bool
}

// KeyJudge knows keys that nothing reads.
type KeyJudge interface {
	// JudgeKey reports the faults and warnings of a key. It returns false for an unknown one.
	JudgeKey(path, key string, value any) bool
}

var (
	durationType = reflect.TypeFor[time.Duration]()
	jsonType     = reflect.TypeFor[json.Unmarshaler]()
	textType     = reflect.TypeFor[encoding.TextUnmarshaler]()
)

// Value compares v, which stands at path, with t. v is what encoding/json makes
// of a document.
func (f Fit) Value(path string, v any, t reflect.Type) {
	if v == nil { // as good as not there
		return
	}
	if !f.Loose && (reflect.PointerTo(t).Implements(jsonType) || reflect.PointerTo(t).Implements(textType)) {
		raw, err := json.Marshal(v)
		if err == nil {
			err = json.Unmarshal(raw, reflect.New(t).Interface())
		}
		if err != nil {
			f.Report.Fault(f.Stage, path, "invalid value: %v", err)
		}
		return
	}
	switch t.Kind() {
	case reflect.Pointer:
		f.Value(path, v, t.Elem())
	case reflect.Slice, reflect.Array:
		f.list(path, v, t.Elem())
	case reflect.Map:
		m, _ := f.object(path, v)
		for _, k := range slices.Sorted(maps.Keys(m)) {
			f.Value(path+"/"+EscapePointer(k), m[k], t.Elem())
		}
	case reflect.Struct:
		if m, ok := f.object(path, v); ok {
			f.fields(path, m, t)
		}
	case reflect.Interface:
	default:
		f.scalar(path, v, t)
	}
}

func (f Fit) list(path string, v any, elem reflect.Type) {
	if text, ok := v.(string); ok && elem.Kind() == reflect.Uint8 && !f.Loose { // as encoding/json reads bytes
		if _, err := base64.StdEncoding.DecodeString(text); err != nil && !StandsForReference(text) {
			f.wrong(path, "a string in base64", v)
		}
		return
	}
	list, ok := v.([]any)
	if !ok && f.Loose {
		f.Value(path, v, elem)
		return
	}
	if !ok {
		f.wrong(path, "a list", v)
		return
	}
	for i, e := range list {
		at := path + "/" + strconv.Itoa(i)
		if e == nil && elem.Kind() == reflect.Pointer {
			f.wrong(at, "an object", e)
		}
		f.Value(at, e, elem)
	}
}

func (f Fit) object(path string, v any) (map[string]any, bool) {
	m, ok := v.(map[string]any)
	if list, isList := v.([]any); !ok && !(f.Loose && isList && len(list) == 0) {
		f.wrong(path, "an object", v)
	}
	return m, ok
}

func (f Fit) fields(path string, m map[string]any, t reflect.Type) {
	fields := Fields(t, f.Loose)
	for _, k := range slices.Sorted(maps.Keys(m)) {
		at := path + "/" + EscapePointer(k)
		i := slices.IndexFunc(fields, func(x Field) bool { return x.Key == k })
		if i < 0 && !f.Exact {
			i = slices.IndexFunc(fields, func(x Field) bool { return strings.EqualFold(x.Key, k) })
		}
		switch {
		case i >= 0:
			f.Value(at, m[k], fields[i].Type)
		case f.Unread != nil && f.Unread.JudgeKey(at, k, m[k]):
		case f.Closed:
			f.Report.Fault(f.Stage, at, "the key %q is not known here%s", k, suggestion(k, fields))
		case !IsComment(k):
			f.Report.Mistake(at, "the key %q is not known here and is ignored%s", k, suggestion(k, fields))
		}
	}
}

var separators = strings.NewReplacer("_", "", "-", "")

// suggestion returns a hint for an unknown key, as the end of its warning, or "".
func suggestion(key string, fields []Field) Known {
	for _, f := range fields {
		switch {
		case f.Key == renamedKeys[key], strings.EqualFold(separators.Replace(f.Key), separators.Replace(key)):
			return Known("; did you mean " + strconv.Quote(f.Key) + "?")
		case f.Key == "extra_config" && strings.Contains(key, "/"):
			return "; a namespace belongs inside extra_config"
		}
	}
	return ""
}

// scalar checks a value that must not be a list or an object.
func (f Fit) scalar(path string, v any, t reflect.Type) {
	s, isText := v.(string)
	n, isNumber := v.(float64)
	_, isBool := v.(bool)
	if !isText && !isNumber && !isBool {
		f.wrong(path, KindName(t), v)
		return
	}
	var ok bool
	switch {
	case f.Loose && isText && s == placeholder:
		ok = true
	case t == durationType:
		if ok = isNumber; ok && n != 0 {
			f.Report.Mistake(path, "a duration without a unit is read as nanoseconds: write \"3s\" or \"500ms\"")
		}
		if isText && s != "" {
			_, err := time.ParseDuration(s)
			if ok = err == nil; !ok && f.Loose && MeansOff(s) {
				f.Report.Mistake(path, "this value is ignored, and the default applies: want %s, found %q", Known(KindName(t)), s)
				return
			}
		}
		ok = ok || isText && s == ""
	case t.Kind() == reflect.String:
		ok = isText || f.Loose
	case t.Kind() == reflect.Bool:
		_, err := strconv.ParseBool(s)
		ok = isBool || f.Loose && (isNumber || s == "" || err == nil)
	case isNumber:
		whole := n == math.Trunc(n) && (n >= 0 || !isUnsigned(t))
		ok = whole || f.Loose || t.Kind() == reflect.Float64 || t.Kind() == reflect.Float32
	case f.Loose && isText && s != "":
		_, err := strconv.ParseFloat(s, 64)
		if t.Kind() != reflect.Float64 && t.Kind() != reflect.Float32 {
			_, err = strconv.ParseInt(s, 0, t.Bits())
		}
		ok = err == nil
	default:
		ok = f.Loose
	}
	if !ok {
		f.wrong(path, KindName(t), v)
	}
}

func (f Fit) wrong(path, want string, v any) {
	found, err := json.Marshal(v)
	if err != nil {
		found = []byte(err.Error())
	}
	if f.AllowOff && MeansOff(v) {
		f.Report.Mistake(path, "this value is ignored: want %s, found %s", Known(want), found)
		return
	}
	f.Report.Fault(f.Stage, path, "want %s, found %s", Known(want), found)
}

// MeansOff reports whether a decoded JSON value is null, false, zero or empty, or is a
// string that spells such a value. Templates often write these for an unused setting.
func MeansOff(v any) bool {
	switch v := v.(type) {
	case bool:
		return !v
	case float64:
		return v == 0
	case string:
		return slices.Contains([]string{"", "0", "false", "no", "off", "none", "null", "[]", "{}"}, strings.ToLower(strings.TrimSpace(v)))
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil
}

func isUnsigned(t reflect.Type) bool {
	return t.Kind() >= reflect.Uint && t.Kind() <= reflect.Uint64
}

// KindName names a Go type in the words of a configuration.
func KindName(t reflect.Type) string {
	switch {
	case t == durationType:
		return "a duration with a unit, such as \"3s\" or \"500ms\""
	case t.Kind() == reflect.String:
		return "a string"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Float32, t.Kind() == reflect.Float64:
		return "a number"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		return "a list"
	case t.Kind() == reflect.Pointer:
		return KindName(t.Elem())
	case t.Kind() == reflect.Map, t.Kind() == reflect.Struct:
		return "an object"
	}
	return "a whole number"
}

// Field is a key of an object, and the type that its value is decoded into.
type Field struct {
	Key  string
	Type reflect.Type
}

// Fields returns what the tags of a struct name: those of Lura's configuration
// (mapstructure) or of JSON. Fields without a tag are read under their own name
// by JSON, and are not keys of a configuration.
func Fields(t reflect.Type, configuration bool) []Field {
	var out []Field
	for i := range t.NumField() {
		x := t.Field(i)
		tag := x.Tag.Get("json")
		if configuration {
			tag = x.Tag.Get("mapstructure")
		}
		name, _, _ := strings.Cut(tag, ",")
		switch {
		case name == "-" || !x.IsExported() && !x.Anonymous:
		case name != "":
			out = append(out, Field{name, x.Type})
		case configuration:
		case x.Anonymous && x.Type.Kind() == reflect.Struct:
			out = append(out, Fields(x.Type, configuration)...)
		default:
			out = append(out, Field{x.Name, x.Type})
		}
	}
	return out
}

// IsComment reports whether KrakenD treats a key as a comment, as it does "@cluster".
func IsComment(key string) bool { return blocks.IsComment(key) }
