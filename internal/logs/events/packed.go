package events

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"io"

	"github.com/binnacle-project/binnacle/api"
)

// A record is an event as it is stored. If it has Packed, that is its whole data in DEFLATE, and Data is only
// a brief form.
type record struct {
	api.Event
	Packed []byte `json:"packed_data,omitempty"`
}

func pack(data []byte) []byte {
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestCompression) // The level is valid.
	_, _ = w.Write(data)                                    // A buffer does not fail.
	_ = w.Close()
	return bytes.Clone(packed.Bytes())
}

func unpack(packed []byte) (json.RawMessage, error) {
	data, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), MaxEventBytes))
	if err == nil && !json.Valid(data) {
		err = errors.New("it is no JSON, or too long")
	}
	return data, err
}

// whole returns the event with all its data. It keeps the brief form if the rest is damaged.
func (l *Log) whole(r record) api.Event {
	if r.Packed == nil {
		return r.Event
	}
	data, err := unpack(r.Packed)
	if err != nil {
		l.log.Warn("an event has only the brief form of its data, because the rest could not be decoded", "id", r.ID, "err", err)
		return r.Event
	}
	r.Data = data
	return r.Event
}
