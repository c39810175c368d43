package forward

import (
	"fmt"
	"maps"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Target is an engine's URL with the files that hold its credentials.
type Target struct {
	URL string
	// TokenFile holds a bearer token, HeadersFile one "Name: value" a line. Either
	// may be empty.
	TokenFile, HeadersFile string
	// Headers has the form of HeadersFile. A header of the file replaces one of these.
	Headers string
}

// Authorize adds the credentials to the headers of a request. It reads the files
// each time, so that they can be replaced without a restart.
func (t Target) Authorize(h http.Header) error {
	if t.TokenFile != "" {
		token, err := textfile.Read(t.TokenFile)
		if err != nil {
			return fmt.Errorf("read the token for the remote: %w", err)
		}
		bearer := strings.TrimSpace(string(token))
		if bearer == "" {
			return fmt.Errorf("read the token for the remote: %s is empty", t.TokenFile)
		}
		h.Set("Authorization", "Bearer "+bearer)
	}
	given, err := parseHeaders("headers", t.Headers)
	if err != nil {
		return err
	}
	maps.Copy(h, given)
	if t.HeadersFile != "" {
		headers, err := readHeaders(t.HeadersFile)
		if err != nil {
			return err
		}
		maps.Copy(h, headers)
	}
	return nil
}

// reserved lists the headers that describe the request itself, which operators may not
// override.
var reserved = map[string]bool{"Content-Type": true, "Content-Encoding": true, "Content-Length": true, "Transfer-Encoding": true, "Host": true}

// readHeaders reads a file with one "Name: value" per line. It skips empty lines and
// those that begin with #. Errors never quote a value, which may be a secret.
func readHeaders(path string) (http.Header, error) {
	b, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read the headers for the remote: %w", err)
	}
	return parseHeaders(path, string(b))
}

func parseHeaders(source, text string) (http.Header, error) {
	headers := http.Header{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			return nil, fmt.Errorf("%s, line %d: want NAME: VALUE", source, n)
		case reserved[http.CanonicalHeaderKey(name)]:
			return nil, fmt.Errorf("%s, line %d: %s is set by the manager", source, n, http.CanonicalHeaderKey(name))
		}
		headers.Add(name, value)
	}
	return headers, nil
}
