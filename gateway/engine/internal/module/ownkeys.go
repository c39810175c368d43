package module

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Binnacle's own keys begin with @, so that KrakenD takes them for comments. The price is that a
// mistyped or misplaced one is a comment here too. This file finds those. What it reports is
// advice, because any of them may be meant as a comment.

// maxKeyAdvice leaves room for the other warnings of a file that has many such comments.
const maxKeyAdvice = 20

// OwnKey is one of Binnacle's own keys, with all its places.
type OwnKey struct {
	Name, Help string
	Places     []Place
}

// Place is where a key can stand: in a block, or directly in extra_config if that is the Block.
type Place struct {
	Block  string
	Levels Level
	// List is set for the items of a list in the block.
	List string
}

// String returns words such as: "router" in the extra_config of the service.
func (p Place) String() string {
	owners := strings.NewReplacer(", ", " or ", "service", "the service", "endpoint", "an endpoint", "backend", "a backend").Replace(p.Levels.String())
	if p.Block == ExtraConfig {
		return "the extra_config of " + owners
	}
	block := strconv.Quote(p.Block) + " in the extra_config of " + owners
	if p.List != "" {
		return "the " + strconv.Quote(p.List) + " of " + block
	}
	return block
}

// Where joins the places of k.
func (k OwnKey) Where() string {
	var places []string
	for _, p := range k.Places {
		places = append(places, p.String())
	}
	return strings.Join(places, ", or ")
}

// addOwnKeys adds the keys that n describes.
func (t *Table) addOwnKeys(n *Namespace) {
	add := func(name, help string, p Place) {
		i := slices.IndexFunc(t.OwnKeys, func(k OwnKey) bool { return k.Name == name })
		if i < 0 {
			i, t.OwnKeys = len(t.OwnKeys), append(t.OwnKeys, OwnKey{Name: name, Help: help})
		}
		t.OwnKeys[i].Places = append(t.OwnKeys[i].Places, p)
	}
	if krakendfile.IsComment(n.Name) {
		add(n.Name, n.Note, Place{Block: ExtraConfig, Levels: n.Levels})
	}
	for _, k := range n.Own {
		if k.In == nil {
			k.In = []string{""}
		}
		for _, list := range k.In {
			add(k.Name, k.Help, Place{n.Name, cmp.Or(k.Levels, n.Levels), list})
		}
	}
}

// ownKeys goes through v, whose keys stand at here. shape is what v decodes into, or nil if that is
// not known. It leaves out the user's own data, such as a static response.
func (s *Survey) ownKeys(path string, v any, here Place, shape reflect.Type) {
	var fields []krakendfile.Field
	for shape != nil && (shape.Kind() == reflect.Pointer || shape.Kind() == reflect.Slice) {
		shape = shape.Elem()
	}
	if shape != nil && shape.Kind() != reflect.Struct {
		return
	} else if shape != nil {
		fields = krakendfile.Fields(shape, false)
	}
	list, _ := v.([]any)
	for i, item := range list {
		s.ownKeys(path+"/"+strconv.Itoa(i), item, here, shape)
	}
	object, _ := v.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(object)) {
		at := path + "/" + krakendfile.EscapePointer(key)
		if !slices.ContainsFunc(fields, func(f krakendfile.Field) bool { return "@"+f.Key == key || f.Key == key && here.Block == "" }) { // else it is commented out, or read here
			s.judgeOwnKey(at, key, object[key], here)
		}
		if inner, shape, ok := s.below(here, key, fields); ok {
			s.ownKeys(at, object[key], inner, shape)
		}
	}
}

// owner is the Block of the keys of the service, an endpoint, a backend or an agent themselves.
const owner = "."

// below returns the place and the shape of what key holds. ok is false if ownKeys must not look there.
func (s *Survey) below(here Place, key string, fields []krakendfile.Field) (inner Place, shape reflect.Type, ok bool) {
	inner.Levels = here.Levels
	switch n := s.table.byName[here.Block]; {
	case krakendfile.IsComment(key) && !slices.ContainsFunc(s.table.OwnKeys, func(k OwnKey) bool { return k.Name == key }):
		return inner, nil, false
	case here.Block == owner: // the survey comes to the first four by itself
		return inner, nil, !slices.Contains([]string{ExtraConfig, "endpoints", "async_agent", "backend", "mapping"}, strings.ToLower(key))
	case here.Block == ExtraConfig:
		if n = s.table.byName[key]; n == nil {
			return inner, nil, false
		}
		return Place{Block: n.Name, Levels: here.Levels}, reflect.TypeOf(n.Shape), true
	case n != nil && (n.Support != Supported || n.Is(Opaque)):
		return inner, nil, false
	case n != nil && here.List == "" && slices.ContainsFunc(n.Own, func(k Key) bool { return slices.Contains(k.In, key) }):
		return Place{n.Name, here.Levels, key}, nil, true
	}
	if i := slices.IndexFunc(fields, func(f krakendfile.Field) bool { return strings.EqualFold(f.Key, key) }); i >= 0 {
		shape = fields[i].Type
	}
	return inner, shape, true
}

// judgeOwnKey gives advice if key is one of Binnacle's own in a wrong place, or nearly one.
func (s *Survey) judgeOwnKey(path, key string, value any, here Place) {
	if key == "" || s.keyAdvice == maxKeyAdvice || key[0] != '@' && here.Block == owner {
		return
	}
	for _, k := range s.table.OwnKeys {
		placed := slices.ContainsFunc(k.Places, func(p Place) bool { return p.Block == here.Block && p.List == here.List && p.Levels&here.Levels != 0 })
		format := "%s has no effect here; it belongs in %s"
		text, _ := value.(string)
		switch {
		case !placed && (k.Places[0].List != "" || key == k.Name && strings.Contains(text, " ") && !strings.Contains(text, "/")), key != k.Name && !k.resembles(key, value, placed):
			continue
		case key != k.Name:
			format = "this key has no effect; did you mean %q, which belongs in %s?"
		case placed, slices.ContainsFunc(s.Warnings, func(w api.Fault) bool { return w.Path == path }): // its module has said so
			return
		}
		s.keyAdvice++
		s.Advise(path, format, krakendfile.Known(k.Name), krakendfile.Known(k.Where()))
		return
	}
}

// resembles reports whether key is probably meant as k. Away from the places of k that takes more,
// because "@score" and "@scopes" are good comments there.
func (k OwnKey) resembles(key string, value any, placed bool) bool {
	if !strings.HasPrefix(key, "@") { // _scope or #scope is commented out on purpose
		return placed && !krakendfile.IsComment(key) && letters(key) == letters(k.Name)
	}
	got, want := letters(key), letters(k.Name)
	plural, allowed := want+"s", 1+len(want)/10
	if stem, ok := strings.CutSuffix(want, "y"); ok {
		plural = stem + "ies"
	}
	switch text, isText := value.(string); {
	case got == want:
		return true
	case len(got) > len(plural)+allowed, words.Typos(got, want) > allowed && !(isAnagram(got, plural) && words.Typos(got, plural) <= 1):
		return false
	case placed, isAnagram(got, want), len(want) > len("cluster"): // no common word is near a longer one
		return true
	default:
		_, isList := value.([]any)
		isProse := isList || isText && !strings.Contains(k.Help, strconv.Quote(text))
		return !isProse && (len(got) != len(want) || len(want) > len("scope") || isText)
	}
}

// letters drops case and punctuation.
func letters(key string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, key)
}

func isAnagram(a, b string) bool {
	return slices.Equal(slices.Sorted(slices.Values([]byte(a))), slices.Sorted(slices.Values([]byte(b))))
}
