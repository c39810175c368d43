package failure

import (
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// Mask returns err with the secrets in its text masked, and err itself if the text has none. The
// result wraps err, and has the same status and content type.
func Mask(m redact.Masker, err error) error {
	if _, done := err.(maskedError); done || err == nil { //nolint:errorlint // a wrapper may have added text
		return err
	}
	text := err.Error()
	response, isResponse := err.(interface{ StatusCode() int })
	var safe string
	switch {
	case isResponse: // a backend or a script has written it for the client, so ids and tokens in it must stay
		safe = m.Body(text)
	case strings.Contains(text, "://"):
		safe = m.CallError(text)
	default:
		safe = m.Name(text)
	}
	switch {
	case safe == text:
		return err
	case isResponse:
		return &maskedResponse{masked{safe, err}, response.StatusCode()}
	}
	return &masked{safe, err}
}

// Unmasked returns the error that Mask got, for a decision by its type.
func Unmasked(err error) error {
	if m, ok := err.(maskedError); ok { //nolint:errorlint // only this wrapper is removed
		return m.original()
	}
	return err
}

type maskedError interface{ original() error }

type masked struct {
	text string
	err  error
}

func (m *masked) Error() string   { return m.text }
func (m *masked) Unwrap() error   { return m.err }
func (m *masked) original() error { return m.err }

// maskedResponse has the methods by which Lura makes a response of an error.
type maskedResponse struct {
	masked
	status int
}

// StatusCode returns the status of the response.
func (m *maskedResponse) StatusCode() int { return m.status }

// Encoding returns the content type of the response, or "".
func (m *maskedResponse) Encoding() string {
	if typed, ok := m.err.(interface{ Encoding() string }); ok {
		return typed.Encoding()
	}
	return ""
}
