package preview

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

func contentEncoding(h http.Header) string { return strings.ToLower(h.Get("Content-Encoding")) }

// decompress undoes gzip. It returns other bodies as they are. opaque marks those that are too
// large or have another content encoding.
func decompress(h http.Header, body []byte) (content []byte, opaque bool) {
	if encoding := contentEncoding(h); encoding != "gzip" {
		return body, encoding != "" && encoding != "identity"
	}
	r, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		content, err = io.ReadAll(io.LimitReader(r, maxSampleBytes+1))
	}
	if err != nil || len(content) > maxSampleBytes {
		return body, err == nil
	}
	return content, false
}

// decode returns the data of a JSON, XML or YAML body, in the types of JSON.
func decode(h http.Header, body []byte) (v any, ok bool) {
	switch t := mediaType(h); {
	case strings.HasSuffix(t, "xml"):
		v, err := decodeElement(xml.NewDecoder(bytes.NewReader(body)), nil, 0)
		return v, err == nil
	case strings.HasSuffix(t, "yaml"):
		if yaml.Unmarshal(body, &v) != nil {
			return nil, false
		}
		body, _ = json.Marshal(v) // nothing, if JSON cannot express it
	}
	return decodeJSON(body)
}

func decodeJSON(text []byte) (v any, ok bool) {
	if exactjson.Unmarshal(text, &v) != nil {
		return nil, false
	}
	return v, true
}

// maxXMLDepth bounds the recursion, as package json does by itself.
const maxXMLDepth = 1000

// decodeElement returns the text of an element, or its attributes and children by name.
func decodeElement(d *xml.Decoder, attrs []xml.Attr, depth int) (any, error) {
	if depth > maxXMLDepth {
		return nil, xml.UnmarshalError("the document is nested too deeply")
	}
	fields, text := map[string]any{}, []byte(nil)
	for _, a := range attrs {
		fields["@"+a.Name.Local] = a.Value
	}
	for {
		token, err := d.Token()
		if err != nil && (err != io.EOF || len(fields) == 0) {
			return nil, err
		}
		switch t := token.(type) {
		case xml.CharData:
			text = append(text, bytes.TrimSpace(t)...)
		case xml.StartElement:
			child, err := decodeElement(d, t.Attr, depth+1)
			if err != nil {
				return nil, err
			}
			if earlier, repeated := fields[t.Name.Local]; repeated {
				list, isList := earlier.([]any)
				if !isList {
					list = []any{earlier}
				}
				child = append(list, child)
			}
			fields[t.Name.Local] = child
		case xml.EndElement, nil:
			if len(fields) == 0 {
				return string(text), nil
			}
			if len(text) > 0 {
				fields["_text"] = string(text)
			}
			return fields, nil
		}
	}
}
