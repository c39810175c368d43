//go:build e2e

package krakend

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"
)

// A Recorded is what happened in one case, as answers.json keeps it.
type Recorded struct {
	Case  string `json:"case"`
	Check string `json:"check,omitempty"` // verdicts only: whether the program's own check says "accepted" or "refused"
	Outcome
	Other []Outcome `json:"other,omitempty"` // further outcomes that are as right as the first
}

// An Outcome has the client's answers, and what the backend and the message broker were asked meanwhile.
type Outcome struct {
	Client  []Answer  `json:"client,omitempty"`
	Backend []Request `json:"backend,omitempty"`
	Broker  []Command `json:"broker,omitempty"`
}

// An Answer is what the client got. Date is left out.
type Answer struct {
	Times    int     `json:"times,omitempty"` // so many equal answers; without it one
	Error    string  `json:"error,omitempty"`
	Status   int     `json:"status,omitempty"`
	Protocol string  `json:"protocol,omitempty"` // without it HTTP/1.1
	Header   Headers `json:"header,omitempty"`
	Body     Body    `json:"body,omitempty"`
	Trailer  Headers `json:"trailer,omitempty"`
}

// A Request is what the backend was asked.
type Request struct {
	Times    int     `json:"times,omitempty"`
	Method   string  `json:"method"`
	Path     string  `json:"path"` // as it was escaped
	Query    string  `json:"query,omitempty"`
	Host     string  `json:"host,omitempty"`     // without it the backend's own address
	Protocol string  `json:"protocol,omitempty"` // without it HTTP/1.1
	Header   Headers `json:"header,omitempty"`
	Body     Body    `json:"body,omitempty"`
}

// Headers maps names to values. In JSON a single value stands without its list.
type Headers map[string][]string

func (h Headers) MarshalJSON() ([]byte, error) {
	m := make(map[string]any, len(h))
	for k, v := range h {
		m[k] = v
		if len(v) == 1 {
			m[k] = v[0]
		}
	}
	return marshal(m)
}

func (h *Headers) UnmarshalJSON(raw []byte) error {
	var m map[string]any
	if err := json.Unmarshal(raw, &m); err != nil {
		return err
	}
	*h = Headers{}
	for k, v := range m {
		switch v := v.(type) {
		case string:
			(*h)[k] = []string{v}
		case []any:
			for _, x := range v {
				(*h)[k] = append((*h)[k], fmt.Sprint(x))
			}
		default:
			return fmt.Errorf("header %s: found %T, want a string or a list", k, v)
		}
	}
	return nil
}

// A Body is kept byte for byte. In JSON, an object or array without white space stands as it is,
// anything else as a string: "base64:…" if it is no UTF-8. Long ones keep their beginning, length and hash.
type Body string

const longBody = 3000

func (b Body) short() Body {
	if len(b) <= longBody {
		return b
	}
	return Body(fmt.Sprintf("%s… (%d bytes, SHA-256 %x)", strings.ToValidUTF8(string(b[:100]), "?"), len(b), sha256.Sum256([]byte(b))))
}

func (b Body) MarshalJSON() ([]byte, error) {
	if !utf8.ValidString(string(b)) {
		return marshal("base64:" + base64.StdEncoding.EncodeToString([]byte(b)))
	}
	if strings.HasPrefix(string(b), "{") || strings.HasPrefix(string(b), "[") {
		var c bytes.Buffer
		if json.Compact(&c, []byte(b)) == nil && c.String() == string(b) {
			return []byte(b), nil
		}
	}
	return marshal(string(b))
}

func (b *Body) UnmarshalJSON(raw []byte) error {
	if raw[0] != '"' {
		var c bytes.Buffer
		err := json.Compact(&c, raw)
		*b = Body(c.String())
		return err
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return err
	}
	if enc, ok := strings.CutPrefix(s, "base64:"); ok {
		dec, err := base64.StdEncoding.DecodeString(enc)
		*b = Body(dec)
		return err
	}
	*b = Body(s)
	return nil
}

func marshal(v any) ([]byte, error) {
	var buf bytes.Buffer
	e := json.NewEncoder(&buf)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSpace(buf.Bytes()), err
}
