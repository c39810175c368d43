package krakendfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
)

// The stages in which a configuration can fail, as api.Fault has them.
const (
	StageParse = "parse"
	StageInit  = "init"
	StageBuild = "build"
	// StageSchema is for what is accepted but not understood.
	StageSchema = "schema"
	// StageAdvice is for warnings about a setting that is right in some networks and unsafe in
	// others. They fail no check, not even a strict one.
	StageAdvice = "advice"
)

// MaxFaults bounds a report; a reader has enough after that many.
const MaxFaults = 50

// CheckSyntax returns a fault unless raw is one JSON object.
func CheckSyntax(raw []byte) *api.Fault {
	var doc map[string]json.RawMessage
	err := json.Unmarshal(raw, &doc)
	var syntax *json.SyntaxError
	switch {
	case err == nil && doc != nil:
		return nil
	case !errors.As(err, &syntax):
		return &api.Fault{Stage: StageParse, Line: 1, Column: 1, Message: "a configuration must be a JSON object, beginning with {"}
	}
	at := int(syntax.Offset) - 1 // it counts the offending byte too
	message := syntax.Error()
	switch {
	case len(bytes.TrimSpace(raw)) == 0:
		message = "the file is empty"
	case message == "unexpected end of JSON input":
		at = len(raw)
		message = "unexpected end of file: a bracket or a quote is not closed"
	case strings.Contains(message, "after top-level value"):
		message += ": remove the text after the end of the configuration"
	case at+1 < len(raw) && (raw[at] == '{' || raw[at] == '%') && raw[at+1] == raw[at],
		at > 0 && raw[at] == '{' && raw[at-1] == '{':
		message += ": a template has to be rendered first (FC_ENABLE=1)"
	default:
		message += jsonHint(raw, at)
	}
	line, column := LineColumn(raw, at)
	return &api.Fault{Stage: StageParse, Line: line, Column: column, Message: message}
}

// LineColumn returns the line and column of an offset, both from 1. Columns
// count characters, as editors do.
func LineColumn(raw []byte, offset int) (line, column int) {
	before := raw[:min(max(offset, 0), len(raw))]
	start := bytes.LastIndexByte(before, '\n') + 1
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[start:]) + 1
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// EscapePointer is a key as a part of a JSON pointer (RFC 6901).
func EscapePointer(key string) string { return pointerEscapes.Replace(key) }
