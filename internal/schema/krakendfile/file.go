package krakendfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/api"
)

// File is a parsed configuration with its faults and warnings.
type File struct {
	Report
	Source *Source
	// Document is the whole configuration as encoding/json decodes it. In static data, GraphQL
	// variables and schemas, a number that a float64 would round is a json.Number.
	Document map[string]any
	// Config is the configuration as Lura has it after its initialization,
	// without the parts that have faults.
	Config config.ServiceConfig
	// Endpoints has, for each endpoint of Config, its index in the document.
	Endpoints []int
	// Agents has the same for async agents.
	Agents []int
	// Tolerated are the faults that do not stop this configuration; see [File.Tightened].
	Tolerated []api.Fault
	// Written has the strings with references by their pointers, if the file was read [ToCheck].
	Written map[string]string

	use Use
}

// Use says what a File is read for.
type Use int

const (
	// ToRun reads a configuration whose references are filled in.
	ToRun Use = iota
	// ToCheck assumes that references resolve, and also looks for duplicate keys.
	ToCheck
)

// Read parses and initializes a configuration as KrakenD does, and collects all its
// faults.
func Read(s *Source, use Use) *File {
	f := &File{Source: s, Report: Report{source: s}, use: use}
	// A file beyond the limits of a check may have been serving, so it runs.
	if use == ToCheck && hasTooManyValues(s.JSON, formJSON) {
		f.Faults = append(f.Faults, api.Fault{Stage: StageParse, Message: errManyValues.Error()})
		return f
	}
	if err := json.Unmarshal(s.JSON, &f.Document); err != nil || f.Document == nil {
		f.Document = nil
		f.Faults = append(f.Faults, s.syntaxFault())
		return f
	}
	if err := beyondLimits(f.Document); err != nil && use == ToCheck {
		f.Document = nil
		f.Faults = append(f.Faults, api.Fault{Stage: StageParse, Message: err.Error()})
		return f
	}
	f.restoreDigits()
	if use == ToCheck {
		for _, k := range s.places().twice {
			f.Warn(k.pointer, "the key %q appears twice in one object: the first one is ignored", k.pointer[strings.LastIndexByte(k.pointer, '/')+1:])
		}
		f.fillReferences()
	}
	Fit{Report: &f.Report, Stage: StageParse, Loose: true}.Value("", f.Document, reflect.TypeFor[config.ServiceConfig]())
	for _, fault := range f.Faults { // the rest may have others
		f.drop(fault.Path)
	}
	if err := decode(f.Document, &f.Config); err != nil {
		f.Fault(StageParse, "", "the configuration cannot be decoded: %v", err)
		return f
	}
	f.initialize()
	return f
}

// decode converts values as KrakenD's parser does. An empty duration is zero, as in
// Lura's own parser; templates often produce one.
func decode(doc map[string]any, into *config.ServiceConfig) error {
	d, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		WeaklyTypedInput: true,
		Result:           into,
		MatchName: func(key, field string) bool { // a field without a tag is no key
			return strings.EqualFold(key, field) && field == strings.ToLower(field)
		},
		DecodeHook: func(_, to reflect.Type, v any) (any, error) {
			s, ok := v.(string)
			switch {
			case ok && to == durationType && (MeansOff(s) || s == placeholder):
				return time.Duration(0), nil
			case ok && to == durationType:
				return time.ParseDuration(s)
			case ok && s == placeholder && to.Kind() == reflect.Bool:
				return true, nil
			case ok && s == placeholder && to.Kind() >= reflect.Int && to.Kind() <= reflect.Float64:
				return placeholderPort, nil
			}
			return v, nil
		},
	})
	if err != nil {
		return err
	}
	return d.Decode(doc)
}

// initialize has Lura initialize the service and then each endpoint alone, since
// it stops at the first fault.
func (f *File) initialize() {
	cfg := &f.Config
	f.checkVersion()
	if cfg.Address != "" && cfg.Address != placeholder && net.ParseIP(cfg.Address) == nil {
		f.Fault(StageInit, "/listen_ip", "want an IP address, found %q", cfg.Address)
	}
	if cfg.Address != "" && net.ParseIP(cfg.Address) == nil {
		cfg.Address = ""
	}
	cfg.Host = f.hosts("/host", cfg.Host)
	endpoints, agents := cfg.Endpoints, cfg.AsyncAgents
	cfg.Endpoints, cfg.AsyncAgents = nil, nil
	if err := initialized(cfg); err != nil {
		f.Fault(StageInit, "", "the configuration cannot be initialized: %v", err)
		return
	}
	alone := *cfg
	for i, e := range endpoints {
		path := fmt.Sprintf("/endpoints/%d", i)
		if e == nil || slices.Contains(e.Backend, nil) { // a fault already
			continue
		}
		for j, b := range e.Backend {
			if !b.HostSanitizationDisabled {
				b.Host = f.hosts(fmt.Sprintf("%s/backend/%d/host", path, j), b.Host)
			}
		}
		before := shallow(e)
		alone.Endpoints = []*config.EndpointConfig{e}
		if err := initialized(&alone); err != nil {
			f.endpointFaults(path, &alone, before, err)
			continue
		}
		if half := withinSegment.FindString(before.Endpoint); half != "" {
			f.Warn(path+"/endpoint", "a parameter is only substituted at the end of a path segment: found %q", half)
		}
		cfg.Endpoints = append(cfg.Endpoints, e)
		f.Endpoints = append(f.Endpoints, i)
	}
	alone.Endpoints = nil
	for i, a := range agents {
		path := fmt.Sprintf("/async_agent/%d", i)
		if a == nil || slices.Contains(a.Backend, nil) {
			continue
		}
		for j, b := range a.Backend {
			if !b.HostSanitizationDisabled {
				b.Host = f.hosts(fmt.Sprintf("%s/backend/%d/host", path, j), b.Host)
			}
		}
		alone.AsyncAgents = []*config.AsyncAgent{a}
		if err := initialized(&alone); err != nil {
			f.Fault(StageInit, path, "the agent cannot be initialized: %v", err)
			continue
		}
		cfg.AsyncAgents = append(cfg.AsyncAgents, a)
		f.Agents = append(f.Agents, i)
	}
}

// withinSegment matches a parameter with a suffix, such as {lang}.json. The router
// treats the suffix as part of the parameter's name.
var withinSegment = regexp.MustCompile(`\{[^/{}]+\}[^/?]+`)

// initialized calls Lura, which panics on some inputs.
func initialized(cfg *config.ServiceConfig) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return cfg.Init()
}

// hosts returns the hosts without those that Lura refuses, which are faults.
func (f *File) hosts(path string, hosts []string) []string {
	var good []string
	for i, h := range hosts {
		at := path + "/" + strconv.Itoa(i)
		if !f.Has(at) { // it is one value, not a list
			at = path
		}
		if f.faulty(at) {
			continue
		}
		if _, err := config.NewSafeURIParser().SafeCleanHost(h); err != nil {
			if strings.HasPrefix(h, "ws://") || strings.HasPrefix(h, "wss://") {
				f.Fault(StageInit, at, "a WebSocket host requires a backend with \"disable_host_sanitize\": true: found %q", h)
				continue
			}
			f.Fault(StageInit, at, "want a host such as http://10.0.0.7:8080, without a path, user name or password, found %q", h)
			continue
		}
		good = append(good, h)
	}
	if len(hosts) > 0 && len(good) == 0 {
		good = []string{"http://" + placeholder} // avoids a second fault about a missing host
	}
	return good
}

// shallow copies an endpoint and its backends, which Lura's initialization changes.
func shallow(e *config.EndpointConfig) *config.EndpointConfig {
	c := *e
	c.Backend = nil
	for _, b := range e.Backend {
		backend := *b
		c.Backend = append(c.Backend, &backend)
	}
	return &c
}

// endpointFaults explains why an endpoint does not initialize: as a whole, or
// each of its backends. e is as it was before the attempt.
func (f *File) endpointFaults(path string, service *config.ServiceConfig, e *config.EndpointConfig, first error) {
	var noBackend *config.NoBackendsError
	var badPath *config.EndpointPathError
	switch {
	case errors.As(first, &noBackend):
		if !f.faulty(path + "/backend") {
			f.Fault(StageInit, path, "the endpoint has no backend")
		}
		return
	case errors.As(first, &badPath):
		f.Fault(StageInit, path+"/endpoint", "this path is reserved, or has a * before its end: found %q", e.Endpoint)
		return
	}
	found := false
	for j := range e.Backend {
		one := *e
		backend := *e.Backend[j]
		one.Backend = []*config.Backend{&backend}
		service.Endpoints = []*config.EndpointConfig{&one}
		if err := initialized(service); err != nil {
			found = true
			f.backendFault(fmt.Sprintf("%s/backend/%d", path, j), err)
		}
	}
	switch {
	case found:
	case len(e.Backend) > 1 && cmp.Or(e.OutputEncoding, service.OutputEncoding) == encoding.NOOP:
		f.Fault(StageInit, path, "a no-op endpoint can have only one backend; choose another output_encoding to merge several")
	default:
		f.Fault(StageInit, path, "the endpoint cannot be initialized: %v", first)
	}
}

// dynamicParam matches the parameters that only KrakenD Enterprise fills in.
var dynamicParam = regexp.MustCompile(`^input_(headers|query_strings)\.`)

func (f *File) backendFault(path string, err error) {
	var undefined *config.UndefinedOutputParamError
	var many *config.WrongNumberOfParamsError
	switch {
	case errors.As(err, &undefined) && dynamicParam.MatchString(undefined.Param),
		errors.As(err, &many) && slices.ContainsFunc(many.OutputParams, dynamicParam.MatchString):
		f.Fault(StageInit, path+"/url_pattern", "routing by headers or query strings needs KrakenD Enterprise and is not supported; %s", Supervise)
	case errors.As(err, &undefined):
		f.Fault(StageInit, path+"/url_pattern", "url_pattern uses a parameter that the endpoint's path does not have: found {%s}", undefined.Param)
	case errors.As(err, &many):
		f.Fault(StageInit, path+"/url_pattern", "url_pattern uses a parameter that the endpoint's path does not have: found %q", many.OutputParams)
	default:
		f.Fault(StageInit, path, "the backend cannot be initialized: %v", err)
	}
}

// faulty reports whether there is a fault at a JSON pointer or below already.
func (f *File) faulty(pointer string) bool {
	return slices.ContainsFunc(f.Faults, func(x api.Fault) bool { return x.Path == pointer || strings.HasPrefix(x.Path, pointer+"/") })
}

// Has reports whether the document has a value at a JSON pointer.
func (f *File) Has(pointer string) bool {
	parent, key := f.find(pointer)
	switch p := parent.(type) {
	case map[string]any:
		_, ok := p[key]
		return ok
	case []any:
		i, err := strconv.Atoi(key)
		return err == nil && i >= 0 && i < len(p)
	}
	return pointer == ""
}

// At returns the member of an object at a JSON pointer, or nil.
func (f *File) At(pointer string) any {
	parent, key := f.find(pointer)
	object, _ := parent.(map[string]any)
	return object[key]
}

// drop takes a value out of the document. In a list its place stays.
func (f *File) drop(pointer string) {
	parent, key := f.find(pointer)
	switch p := parent.(type) {
	case map[string]any:
		delete(p, key)
	case []any:
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(p) {
			p[i] = nil
		}
	}
}

var pointerParts = strings.NewReplacer("~1", "/", "~0", "~")

// find returns the parent of the value at a JSON pointer, and the value's key in it.
func (f *File) find(pointer string) (parent any, key string) {
	parts := strings.Split(pointer, "/")
	if len(parts) < 2 {
		return nil, ""
	}
	parent = f.Document
	for _, part := range parts[1 : len(parts)-1] {
		part = pointerParts.Replace(part)
		switch p := parent.(type) {
		case map[string]any:
			parent = p[part]
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(p) {
				return nil, ""
			}
			parent = p[i]
		default:
			return nil, ""
		}
	}
	return parent, pointerParts.Replace(parts[len(parts)-1])
}
