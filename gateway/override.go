package gateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// Overrides are keys of the own file that the command line overrides, as it does in
// KrakenD.
type Overrides struct {
	// Port, if not 0, is where traffic comes in.
	Port int
	// Debug adds the endpoint /__debug/, which logs each request and answers pong.
	Debug bool
}

// read reads the node's own file with them.
func (o Overrides) read(path string) ([]byte, error) {
	raw, err := readOwn(path)
	if err != nil {
		return nil, err
	}
	if o.Port != 0 {
		raw = setKey(raw, "port", strconv.Itoa(o.Port))
	}
	if o.Debug {
		raw = setKey(raw, "debug_endpoint", "true")
	}
	return raw, nil
}

// setKey sets a key of the object that raw is, and leaves the rest where it stands, so
// that faults have their lines. What is no object stays as it is.
func setKey(raw []byte, key, value string) []byte {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return raw
	}
	begin := dec.InputOffset()
	for dec.More() {
		name, err := dec.Token()
		if err != nil {
			return raw
		}
		var old json.RawMessage
		if err := dec.Decode(&old); err != nil {
			return raw
		}
		if name == key {
			end := dec.InputOffset()
			return splice(raw, end-int64(len(old)), end, value)
		}
		if !dec.More() {
			return splice(raw, begin, begin, fmt.Sprintf("%q: %s, ", key, value))
		}
	}
	return splice(raw, begin, begin, fmt.Sprintf("%q: %s", key, value)) // the object is empty
}

func splice(raw []byte, from, to int64, text string) []byte {
	return bytes.Join([][]byte{raw[:from], []byte(text), raw[to:]}, nil)
}
