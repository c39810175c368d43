package agent

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// redactor remembers the values of ${env:…} and ${file:…} of the latest configurations, and masks
// them in reports and logs. It is safe for concurrent use.
type redactor struct {
	log *slog.Logger // gets the empty references, unless it is nil

	mu     sync.Mutex          // guards what follows
	recent []map[string]string // the substitutions of each configuration, newest first
	mask   redact.Masker
}

// keptValues is the number of configurations whose values are remembered: the running
// one, an attempted one and a fallback.
const keptValues = 3

// resolve fills in the references of a configuration with fill, and remembers their values, also
// if that fails. It returns the result and its substitutions.
func (v *redactor) resolve(written []byte, allow krakendfile.AllowList, fill func([]byte, func(kind, name string) (string, error)) ([]byte, error)) ([]byte, map[string]string, error) {
	values := map[string]string{}
	var missing []string
	effective, err := fill(written, func(kind, name string) (string, error) {
		value, err := allow.Lookup(kind, name)
		reference := "${" + kind + ":" + name + "}"
		if err == nil {
			values[reference] = value
		} else {
			missing = append(missing, reference)
		}
		return value, err
	})
	if err != nil && len(missing) > 0 {
		err = &missingError{err, missing}
	}
	substitutions := redact.Substitutions(written, values)
	v.remember(substitutions)
	for _, ref := range slices.Sorted(maps.Keys(values)) {
		if v.log != nil && strings.TrimSpace(values[ref]) == "" {
			v.log.Warn("a reference is empty on this node; give it a value, or remove the setting", "reference", ref)
		}
	}
	return effective, substitutions, err
}

func (v *redactor) remember(substitutions map[string]string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(substitutions) == 0 {
		return
	}
	older := slices.DeleteFunc(v.recent, func(m map[string]string) bool { return maps.Equal(m, substitutions) })
	v.recent = append([]map[string]string{substitutions}, older[:min(len(older), keptValues-1)]...)
	all := map[string]string{}
	for _, m := range slices.Backward(v.recent) {
		maps.Copy(all, m)
	}
	v.mask = redact.New(redact.Secrets{References: all})
}

func (v *redactor) masker() redact.Masker {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mask
}

// redact returns text with references in the place of values.
func (v *redactor) redact(text string) string { return v.masker().Name(text) }

// unredactedFields hold addresses, hashes, ids, constants and routes as they are written, which a value may equal by chance.
var unredactedFields = []string{
	"Version", "Address", "GossipAddress", "SHA256", "RestartDone", "GossipKeyID", "Previews", "State", "Change", "Kind", "Reason", "Outcome",
	"OwnProtections",
}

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
	return redact.Logger(log, v.redact)
}
