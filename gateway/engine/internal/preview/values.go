package preview

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
)

// valueSet holds the values of a sample that could pass for names, in lower case.
type valueSet map[string]bool

// repeats reports whether name is also a value in the request or in its backend calls.
func (s *sample) repeats(name string) bool {
	if s.values == nil {
		s.values = valueSet{}
		s.values.addURL(s.URI)
		s.values.addMessage(s.Header, s.Body.Data)
		for label := range strings.SplitSeq(s.Host, ".") {
			s.values.add(label)
		}
		for _, c := range s.Calls {
			s.values.addURL(c.URL)
			s.values.addMessage(c.Header, nil)
			s.values.addMessage(c.ResponseHeader, c.Response.Data)
		}
	}
	return s.values[strings.ToLower(name)]
}

func (v valueSet) add(text string) {
	if len(text) <= maxNameBytes {
		v[strings.ToLower(text)] = true
	}
}

func (v valueSet) addURL(text string) {
	u := parseURL(text)
	for segment := range strings.SplitSeq(u.Path, "/") {
		v.add(segment)
	}
	v.addQuery(u.RawQuery)
}

func (v valueSet) addQuery(text string) {
	query, _ := url.ParseQuery(text) // it returns what is valid
	for name, values := range query {
		for _, value := range values {
			if strings.Trim(value, "=") == "" { // a bare token, perhaps with the padding of base64
				v.add(name)
			}
			v.addList(value)
		}
	}
}

// addList adds the items of a header or query parameter, and the claims of those that are JWTs.
func (v valueSet) addList(text string) {
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(` ,;"`, r) }) {
		if _, value, _ := strings.Cut(item, "="); value != "" { // as of a cookie
			item = value
		}
		v.add(item)
		if parts := strings.SplitN(item, ".", 4); len(parts) == 3 {
			payload, _ := base64.RawURLEncoding.DecodeString(parts[1]) // anything else is no JSON
			if claims, ok := decodeJSON(payload); ok {
				v.addData(claims)
			}
		}
	}
}

func (v valueSet) addMessage(h http.Header, body []byte) {
	for _, values := range h {
		for _, value := range values {
			v.addList(value)
		}
	}
	if user, _, ok := (&http.Request{Header: h}).BasicAuth(); ok {
		v.add(user)
	}
	body, _ = decompress(h, body)
	if data, ok := decode(h, body); ok {
		v.addData(data)
	} else if mediaType(h) == "application/x-www-form-urlencoded" {
		v.addQuery(string(body))
	}
}

func (v valueSet) addData(data any) {
	switch data := data.(type) {
	case string:
		v.add(data)
	case []any:
		for _, element := range data {
			v.addData(element)
		}
	case map[string]any:
		for _, field := range data {
			v.addData(field)
		}
	}
}
