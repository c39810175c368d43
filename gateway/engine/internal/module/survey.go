package module

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// A Survey goes through the extra_config blocks of a configuration. It refuses what
// must not be ignored or has the wrong shape, and says what has no effect.
type Survey struct {
	*krakendfile.File
	table *Table
	// Stored marks a revision that was accepted earlier. It keeps running even if
	// this version has stricter rules.
	Stored bool
	// ignored are the names of the blocks without effect. One warning for each
	// is enough.
	ignored   []string
	said      map[string]bool
	keyAdvice int
}

// ignore warns of a block without effect.
func (s *Survey) ignore(path, name, format string, args ...any) {
	if s.noteIgnored(name) {
		s.Warn(path, format, args...)
	}
}

func (s *Survey) noteIgnored(name string) (first bool) {
	if first = !slices.Contains(s.ignored, name); first {
		s.ignored = append(s.ignored, name)
	}
	return first
}

// Survey is the step between reading and building. It adds faults and warnings to
// file, and returns the names of the blocks without effect.
func (t *Table) Survey(file *krakendfile.File, stored bool) (ignored []string) {
	s := &Survey{File: file, table: t, Stored: stored, said: map[string]bool{}}
	doc := file.Document
	if doc["plugin"] != nil {
		s.Warn("/plugin", "plugins are not supported, so this key is ignored")
	}
	s.extra("", AtService, doc)
	s.routes("endpoints", AtEndpoint)
	s.routes("async_agent", AtAgent|AtEndpoint) // an agent has the proxy of an endpoint
	s.reportMissingSettings()
	return s.ignored
}

// First reports whether it is asked about a subject for the first time. It keeps advice from being repeated.
func (s *Survey) First(subject string) bool {
	defer func() { s.said[subject] = true }()
	return !s.said[subject]
}

// routes surveys the endpoints or the agents, with their backends.
func (s *Survey) routes(key string, l Level) {
	for at, route := range Objects("", s.Document, key) {
		s.extra(at, l, route)
		for at, backend := range Objects(at, route, "backend") {
			s.extra(at, AtBackend, backend)
		}
	}
}

// Objects yields the objects under key with their pointers; m stands at the pointer
// at. Like the decoder, it takes a key in any case, and one object for a list of one.
func Objects(at string, m map[string]any, key string) iter.Seq2[string, map[string]any] {
	return func(yield func(string, map[string]any) bool) {
		for _, k := range slices.Sorted(maps.Keys(m)) {
			if !strings.EqualFold(k, key) {
				continue
			}
			if o, ok := m[k].(map[string]any); ok && !yield(at+"/"+k, o) {
				return
			}
			list, _ := m[k].([]any)
			for i, v := range list {
				if o, ok := v.(map[string]any); ok && !yield(fmt.Sprintf("%s/%s/%d", at, k, i), o) {
					return
				}
			}
		}
	}
}

// usualPointer matches an extra_config that is written as KrakenD documents it.
var usualPointer = regexp.MustCompile(`^(/(endpoints|async_agent)/\d+(/backend/\d+)?)?/extra_config$`)

func (s *Survey) extra(at string, l Level, object map[string]any) {
	s.include(at, object)
	s.ownKeys(at, object, Place{Block: owner, Levels: l}, nil)
	for at, e := range Objects(at, object, ExtraConfig) {
		s.include(at, e)
		// Earlier versions overlooked other spellings, and their revisions go on running.
		if !s.Stored || usualPointer.MatchString(at) {
			s.blocks(at, l, e)
		}
		s.ownKeys(at, e, Place{Block: ExtraConfig, Levels: l}, nil)
	}
}

func (s *Survey) blocks(at string, l Level, e map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		path := at + "/" + krakendfile.EscapePointer(name)
		n := s.table.byName[name]
		switch {
		case krakendfile.IsComment(name):
			if n != nil && n.Check != nil { // at any level
				n.Check(s, path, l, e[name])
			}
		case (n == nil || n.Support == Refused && n.FaultUnlessStored || n.TightenedAt&l != 0) && TurnedOff(e[name]):
			s.ignore(path, name, "this extra_config is turned off and is ignored: found %q", name)
		case n != nil && n.TightenedAt&l != 0:
			s.Tightened(func() { s.known(path, l, n, e[name]) })
		case n != nil:
			s.known(path, l, n, e[name])
		default:
			s.unknown(path, name)
		}
	}
}

// known gives a block of the table its verdict.
func (s *Survey) known(path string, l Level, n *Namespace, block any) {
	switch {
	case n.Unused != nil && n.Unused(s) != "":
		s.ignore(path, n.Name, "extra_config %q is ignored, because %s", krakendfile.Known(n.Name), krakendfile.Known(n.Unused(s)))
	case n.Support == Ignored:
		s.ignore(path, n.Name, "extra_config %q is ignored: %s", krakendfile.Known(n.Name), krakendfile.Known(n.Note))
	case n.Support == Refused && n.FaultUnlessStored && s.Stored:
		s.ignore(path, n.Name, "extra_config %q is not supported and is ignored", krakendfile.Known(n.Name))
	case n.Support == Refused && n.Instead != "":
		s.Fault(krakendfile.StageSchema, path, "extra_config %q is not supported; %s, or %s", krakendfile.Known(n.Name), krakendfile.Known(n.Instead), krakendfile.Supervise)
	case n.Support == Refused:
		s.Fault(krakendfile.StageSchema, path, "extra_config %q is not supported, and without it %s; %s", krakendfile.Known(n.Name), krakendfile.Known(n.Note), krakendfile.Supervise)
	case s.enterpriseKeys(path, n, block):
	case n.IgnoredAt&l != 0:
		s.ignore(path, n.Name, "extra_config %q is ignored at the %s level, where it has no effect on traffic", krakendfile.Known(n.Name), krakendfile.Known(l.String()))
	case n.Levels&l == 0 && n.Is(Exclusive):
		s.Fault(krakendfile.StageSchema, path, "extra_config %q protects nothing here; move it to the endpoint", krakendfile.Known(n.Name))
	case n.Levels&l == 0:
		s.ignored = append(s.ignored, n.Name)
		s.Mistake(path, "extra_config %q is ignored at the %s level; it belongs to: %s", krakendfile.Known(n.Name), krakendfile.Known(l.String()), krakendfile.Known(n.Levels.String()))
	default:
		s.block(path, l, n, block)
	}
}

// TurnedOff reports whether a whole block is disabled. An empty object is not: it enables
// a module with its defaults.
func TurnedOff(block any) bool {
	_, isObject := block.(map[string]any)
	return !isObject && krakendfile.MeansOff(block)
}

// FaultUnlessStored reports a fault that earlier versions ignored. In a stored revision
// it is only a warning.
func (s *Survey) FaultUnlessStored(path, format string, args ...any) {
	if s.Stored {
		s.Refuse(path, format, args...)
		return
	}
	s.Fault(krakendfile.StageSchema, path, format, args...)
}

func (s *Survey) unknown(path, name string) {
	family, _, isMember := strings.Cut(name, "/")
	if _, known := families[family]; known && isMember {
		s.FaultUnlessStored(path, "this extra_config is not supported, and its name suggests that it limits, checks or changes traffic; correct or remove it, or %s: found %q", krakendfile.Supervise, name)
		return
	}
	if !s.noteIgnored(name) {
		return
	}
	// The names of KrakenD 1 begin with github.com or github_com, and files often mix them up.
	if n := s.table.byName[strings.NewReplacer("github.com", "github_com", "github_com", "github.com").Replace(name)]; n != nil {
		s.Mistake(path, "this extra_config is ignored, as in KrakenD; its name should be %q: found %q", krakendfile.Known(n.Name), name)
		return
	}
	s.Mistake(path, "this extra_config is not known and is ignored: found %q", name)
}

// enterpriseKeys refuses keys of KrakenD's Enterprise Edition in a block that is
// supported otherwise.
func (s *Survey) enterpriseKeys(path string, n *Namespace, block any) (found bool) {
	m, _ := block.(map[string]any)
	for _, k := range n.EnterpriseKeys {
		if !krakendfile.MeansOff(m[k]) {
			s.FaultUnlessStored(path+"/"+k, "%s of %q needs KrakenD Enterprise and is not supported; remove it, or %s", krakendfile.Known(k), krakendfile.Known(n.Name), krakendfile.Supervise)
			found = true
		}
	}
	return found
}

// block compares a block with what its module reads.
func (s *Survey) block(path string, l Level, n *Namespace, block any) {
	s.reportUnreplaced(path, n, block)
	if n.Check != nil {
		n.Check(s, path, l, block)
	}
	if n.Shape == nil {
		return
	}
	s.include(path, block)
	if s.Stored && n.FaultUnlessStored {
		return
	}
	before := len(s.Faults)
	krakendfile.Fit{
		Report: &s.Report, Stage: krakendfile.StageSchema, Exact: n.Exact, AllowOff: n.FaultUnlessStored,
		Unread: unreadJudge{s.File, n},
	}.Value(path, block, reflect.TypeOf(n.Shape))
	for i := before; i < len(s.Faults) && n.Secrets != nil; i++ {
		// The detail quotes the value, which may be a secret or stand in the place of the whole block.
		below := strings.Split(strings.ToLower(strings.TrimPrefix(s.Faults[i].Path, path)), "/")
		if len(below) == 1 || slices.ContainsFunc(n.Secrets, func(key string) bool { return slices.Contains(below, key) }) {
			s.Faults[i].Detail = ""
		}
	}
}

// unreadJudge gives the unread keys of a block the verdicts of its row.
type unreadJudge struct {
	file *krakendfile.File
	row  *Namespace
}

// JudgeKey implements krakendfile.KeyJudge.
func (j unreadJudge) JudgeKey(path, key string, value any) bool {
	switch u := j.row.FindUnread(key); {
	case u == nil && j.row.Is(Exclusive) && !krakendfile.IsComment(key):
		j.file.Fault(krakendfile.StageSchema, path, "%q has no such key, and ignoring it could drop a check; correct or remove it: found %q", krakendfile.Known(j.row.Name), key)
	case u == nil:
		return false
	case u.Support == Ignored:
		j.file.Warn(path, "%s of %q is ignored: %s", krakendfile.Known(key), krakendfile.Known(j.row.Name), krakendfile.Known(u.Note))
	case !krakendfile.MeansOff(value):
		j.file.Refuse(path, "%s of %q is not supported, and without it %s; remove it, or %s", krakendfile.Known(key), krakendfile.Known(j.row.Name), krakendfile.Known(u.Note), krakendfile.Supervise)
	}
	return true
}

// include refuses a $ref in object. The key looks like a comment, but KrakenD
// Enterprise replaces it with another file, which may hold an endpoint's authentication.
func (s *Survey) include(at string, object any) {
	if m, _ := object.(map[string]any); !krakendfile.MeansOff(m["$ref"]) {
		s.FaultUnlessStored(at+"/$ref", "$ref needs KrakenD Enterprise and is not supported; put the content of that file here, or %s", krakendfile.Supervise)
	}
}

// IsReference reports whether a value stands for a reference, which only a node can resolve.
func IsReference(value any) bool {
	text, _ := value.(string)
	return krakendfile.StandsForReference(text)
}

// Decode decodes a block that was parsed into maps.
func Decode(block, into any) error {
	b, err := json.Marshal(block)
	if err != nil {
		return err
	}
	err = json.Unmarshal(b, into)
	var typ *json.UnmarshalTypeError
	if errors.As(err, &typ) {
		return krakendfile.Known(typ.Field + ": want " + krakendfile.KindName(typ.Type))
	}
	return err
}

// JSONText returns settings as JSON.
func JSONText(v any) string {
	text, _ := json.Marshal(v) // it was read from JSON
	return string(text)
}

// ExtraConfig is the key of the blocks that modules read.
const ExtraConfig = "extra_config"
