package configfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// maxBytes bounds a file and what is rendered from it.
const maxBytes = krakendfile.MaxBytes

// envPrefix begins the variables that override top-level keys.
const envPrefix = "KRAKEND_"

// Load is Read for a gateway that will run the file, and wants the JSON alone.
func Load(file string, environ []string) ([]byte, error) {
	s, err := read(file, environ, krakendfile.NewSourceToRun)
	if err != nil {
		return nil, err
	}
	return s.JSON, nil
}

// Read reads the configuration in file, which is JSON, YAML or TOML.
//
// environ holds NAME=value pairs, as os.Environ returns them. With FC_ENABLE
// set the file is rendered as a template first, see Flexible; KRAKEND_KEY
// overrides the top-level key "key" if it is one that holds a string, a number
// or a truth value. nil means neither.
//
// A file that cannot be read as what it is gives a *krakendfile.Error, but for
// broken JSON: whoever uses it says what is wrong.
func Read(file string, environ []string) (*krakendfile.Source, error) {
	return read(file, environ, krakendfile.NewSource)
}

func read(file string, environ []string, decode func(name string, text []byte) (*krakendfile.Source, error)) (*krakendfile.Source, error) {
	text, rendered, err := Text(file, environ)
	if err != nil {
		return nil, err
	}
	s, err := decode(file, text)
	var broken *krakendfile.Error
	if rendered && errors.As(err, &broken) { // nobody sees that text
		for i := range broken.Faults {
			broken.Faults[i].Line, broken.Faults[i].Column = 0, 0
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if rendered {
		s = s.WithoutPlaces()
	}
	out, err := override(s.JSON, environment(environ))
	if err != nil {
		return nil, err
	}
	return s.With(out), nil
}

// Text returns what stands in file, or, with FC_ENABLE set in environ, what it
// renders to.
func Text(file string, environ []string) (text []byte, rendered bool, err error) {
	text, sources, err := TextWithSources(file, environ)
	return text, sources != nil, err
}

// TextWithSources is Text that returns the sources of a rendered file, and nil for
// any other.
func TextWithSources(file string, environ []string) (text []byte, _ *api.Sources, err error) {
	env := environment(environ)
	if env["FC_ENABLE"] == "" {
		text, err = readFile(file)
		if err != nil {
			return nil, nil, fmt.Errorf("read the configuration: %w", err)
		}
		return text, nil, nil
	}
	f := Flexible{
		Settings: env["FC_SETTINGS"], Partials: env["FC_PARTIALS"], Templates: env["FC_TEMPLATES"], Out: env["FC_OUT"],
		Env: func(name string) string { return env[name] },
	}
	text, sources, err := f.Render(file)
	return text, &sources, err
}

func environment(environ []string) map[string]string {
	env := map[string]string{}
	for _, pair := range environ {
		if k, v, ok := strings.Cut(pair, "="); ok {
			env[k] = v
		}
	}
	return env
}

func readFile(path string) ([]byte, error) { return textfile.ReadFile(path, maxBytes) }

// scalars are the top-level keys that the environment can override.
var scalars = strings.Fields(`name port listen_ip version timeout cache_ttl output_encoding max_header_bytes
	read_timeout write_timeout idle_timeout read_header_timeout idle_connection_timeout response_header_timeout
	expect_continue_timeout dialer_timeout dialer_fallback_delay dialer_keep_alive dns_cache_ttl max_shutdown_wait_time
	disable_keep_alives disable_compression disable_rest max_idle_connections max_idle_connections_per_host
	debug_endpoint echo_endpoint use_h2c sequential_start`)

// override lays the variables of the environment over the document.
func override(raw []byte, env map[string]string) ([]byte, error) {
	values := map[string]string{}
	for name, v := range env {
		key, ok := strings.CutPrefix(name, envPrefix)
		// Kubernetes sets KRAKEND_PORT=tcp://… in the pods beside a service called krakend.
		if key = strings.ToLower(key); ok && slices.Contains(scalars, key) && (key != "port" || !strings.Contains(v, "://")) {
			values[key] = v
		}
	}
	if len(values) == 0 {
		return raw, nil
	}
	var doc map[string]any
	if exactjson.Unmarshal(raw, &doc) != nil || doc == nil {
		return raw, nil // whoever reads it says what is wrong
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		doc[key] = scalar(values[key], doc[key])
	}
	out, err := json.MarshalIndent(doc, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("apply overrides from the environment: %w", err)
	}
	return out, nil
}

// scalar is text as the kind of value that it replaces, or, where there was
// none, as what it looks like.
func scalar(text string, old any) any {
	if _, ok := old.(string); ok {
		return text
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	if b, err := strconv.ParseBool(text); err == nil {
		return b
	}
	return text
}
