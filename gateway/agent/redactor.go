package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/krakendfile"
)

// redactor replaces the values of ${env:…} and ${file:…} with their references in all
// text that leaves the node, because they may be secrets. It is safe for concurrent
// use.
type redactor struct {
	mu       sync.Mutex          // guards what follows
	recent   []map[string]string // value to reference, by configuration, newest first
	replacer *strings.Replacer   // nil without values
}

const (
	// keptValues is the number of configurations whose values are remembered: the running
	// one, an attempted one and a fallback.
	keptValues = 3
	// minValue is the length of the shortest value that is redacted. Shorter ones occur in
	// any text.
	minValue = 4
	// maxValueLines is the size of the largest value whose lines are also redacted one by
	// one.
	maxValueLines = 64 << 10
)

// recordingLookup returns a lookup for one configuration that remembers what it finds.
func (v *redactor) recordingLookup(allow krakendfile.AllowList) (lookup func(kind, name string) (string, error), filled func()) {
	found := map[string]string{}
	lookup = func(kind, name string) (string, error) {
		value, err := allow.Lookup(kind, name)
		if err == nil {
			found[value] = "${" + kind + ":" + name + "}"
		}
		return value, err
	}
	return lookup, func() { v.remember(found) }
}

func (v *redactor) remember(found map[string]string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(found) == 0 || slices.ContainsFunc(v.recent, func(m map[string]string) bool { return reflect.DeepEqual(m, found) }) {
		return
	}
	v.recent = append([]map[string]string{found}, v.recent[:min(len(v.recent), keptValues-1)]...)
	forms := map[string]string{}
	for _, m := range slices.Backward(v.recent) {
		for value, ref := range m {
			for _, form := range formsOf(value) {
				if len(form) >= minValue {
					forms[form] = ref
				}
			}
		}
	}
	var pairs []string
	// The longest first: one value may be a part of another.
	for _, form := range slices.SortedFunc(maps.Keys(forms), func(a, b string) int {
		if len(a) != len(b) {
			return len(b) - len(a)
		}
		return cmp.Compare(a, b)
	}) {
		pairs = append(pairs, form, forms[form])
	}
	v.replacer = strings.NewReplacer(pairs...)
}

// formsOf lists the forms in which a value can appear in an error: whole or by line, and
// plain or escaped. For a URL it adds the credentials.
func formsOf(value string) []string {
	parts := []string{value, strings.TrimRight(value, "/")}
	if len(value) <= maxValueLines {
		for line := range strings.Lines(value) {
			parts = append(parts, strings.TrimSpace(line))
		}
	}
	if _, rest, ok := strings.Cut(value, "//"); ok {
		authority, _, _ := strings.Cut(rest, "/")
		if at := strings.LastIndexByte(authority, '@'); at >= 0 {
			user, password, _ := strings.Cut(authority[:at], ":")
			parts = append(parts, authority, authority[:at], password)
			if plain, err := url.PathUnescape(password); err == nil {
				parts = append(parts, plain, url.UserPassword(user, plain).String())
			}
		}
	}
	var forms []string
	for _, p := range parts {
		quoted := strconv.Quote(p)
		forms = append(forms, p, quoted[1:len(quoted)-1], url.QueryEscape(p), url.PathEscape(p))
		if b, err := json.Marshal(p); err == nil {
			forms = append(forms, string(b[1:len(b)-1]))
		}
	}
	return forms
}

// redact returns text with references in the place of values.
func (v *redactor) redact(text string) string {
	v.mu.Lock()
	replacer := v.replacer
	v.mu.Unlock()
	if replacer == nil {
		return text
	}
	return replacer.Replace(text)
}

// unredactedFields hold addresses, hashes, ids and constants, which a value may equal by chance.
var unredactedFields = []string{"Version", "Address", "GossipAddress", "SHA256", "RestartDone", "GossipKeyID", "Previews", "State", "Change", "Kind", "Reason"}

// redactAll returns a deep copy of x with its strings redacted.
func redactAll[T any](v *redactor, x T) T {
	out := reflect.New(reflect.TypeFor[T]()).Elem()
	out.Set(v.copyOf(reflect.ValueOf(&x).Elem()))
	return out.Interface().(T)
}

func (v *redactor) copyOf(x reflect.Value) reflect.Value {
	out := reflect.New(x.Type()).Elem()
	out.Set(x)
	switch x.Kind() {
	case reflect.String:
		out.SetString(v.redact(x.String()))
	case reflect.Pointer:
		if !x.IsNil() {
			out.Set(reflect.New(x.Type().Elem()))
			out.Elem().Set(v.copyOf(x.Elem()))
		}
	case reflect.Slice:
		if !x.IsNil() {
			out.Set(reflect.MakeSlice(x.Type(), x.Len(), x.Len()))
			for i := range x.Len() {
				out.Index(i).Set(v.copyOf(x.Index(i)))
			}
		}
	case reflect.Map:
		if !x.IsNil() {
			out.Set(reflect.MakeMap(x.Type()))
			for key, value := range x.Seq2() {
				out.SetMapIndex(key, v.copyOf(value))
			}
		}
	case reflect.Struct:
		for i := range x.NumField() {
			if f := x.Type().Field(i); f.IsExported() && !slices.Contains(unredactedFields, f.Name) {
				out.Field(i).Set(v.copyOf(x.Field(i)))
			}
		}
	}
	return out
}

// logTo returns a logger that redacts its records.
func (v *redactor) logTo(log *slog.Logger) *slog.Logger {
	return slog.New(redactingHandler{log.Handler(), v})
}

type redactingHandler struct {
	slog.Handler
	redactor *redactor
}

// Handle passes a record on.
func (h redactingHandler) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, h.redactor.redact(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		out.AddAttrs(h.attr(a))
		return true
	})
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h redactingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redactingHandler{h.Handler.WithAttrs(attrs), h.redactor}
}

// WithGroup implements slog.Handler.
func (h redactingHandler) WithGroup(name string) slog.Handler {
	return redactingHandler{h.Handler.WithGroup(name), h.redactor}
}

func (h redactingHandler) attr(a slog.Attr) slog.Attr {
	switch x := a.Value.Resolve(); x.Kind() {
	case slog.KindString:
		return slog.String(a.Key, h.redactor.redact(x.String()))
	case slog.KindAny:
		if err, ok := x.Any().(error); ok {
			return slog.String(a.Key, h.redactor.redact(err.Error()))
		}
	}
	return a
}
