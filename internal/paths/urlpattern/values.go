package urlpattern

import (
	"net/url"
	"slices"
)

// A kind is the type of a value, as far as a URL depends on it.
type kind uint8

const (
	plain kind = iota // text, a number, a boolean, or a list of those
	missing
	null
	empty  // an empty text, or a list with nothing else
	object // also a list with anything but plain values
)

func kindOf(decoded any) kind {
	switch v := decoded.(type) {
	case nil:
		return null
	case map[string]any:
		return object
	case string:
		if v == "" {
			return empty
		}
	case []any:
		return kindOfList(v)
	}
	return plain
}

func kindOfList(list []any) kind {
	result := empty
	for _, item := range list {
		switch item.(type) {
		case nil, []any, map[string]any:
			return object
		}
		if kindOf(item) == plain {
			result = plain
		}
	}
	return result
}

// Types records the types of claims and fields. Lura's parameters have only their texts, in which
// null and an object look like any other value. The zero value is ready to use.
type Types []typedText

type typedText struct {
	key, text string
	kind      kind
}

// With returns t with the type of a decoded JSON value, which the parameter key holds as text.
// It does not change t, and allocates nothing for a plain value.
func (t Types) With(key, text string, decoded any) Types {
	if k := kindOf(decoded); k != plain {
		return append(slices.Clip(t), typedText{key, text, k})
	}
	return t
}

// Values are what one call is built from.
type Values struct {
	// Params has the text of each value by the key of its placeholder. A text that a script has
	// replaced no longer has its recorded type.
	Params map[string]string
	Types  Types
	// Query has the client's pairs that the configuration forwards.
	Query url.Values
}

// of returns the value of a placeholder. scripted is Options.Scripted.
func (v Values) of(p *Placeholder, scripted bool) (string, kind) {
	text, ok := v.Params[p.Key]
	if !ok {
		return "", missing
	}
	for _, typed := range v.Types {
		if typed.key == p.Key && typed.text == text {
			return text, typed.kind
		}
	}
	if text == "" && !scripted {
		return "", empty
	}
	return text, plain
}
