package direct

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// writeRequest writes the header of a request as http.Request.Write does, but for the
// empty line at its end, and in a fraction of the time. It reports false for a
// request that is invalid, or that net/http would correct, complete or treat
// specially; w then holds nothing of use.
func writeRequest(w *bytes.Buffer, req *http.Request) bool {
	host, target := cmp.Or(req.Host, req.URL.Host), req.URL.RequestURI()
	agent := first(req.Header["User-Agent"])
	if agent == "" || !httpguts.ValidHostHeader(host) || strings.Contains(host, "%") || strings.ContainsFunc(target, isControl) {
		return false
	}
	type field struct {
		name   string
		values []string
	}
	fields := make([]field, 0, 8) // on the stack for most requests
	for name, values := range req.Header {
		if !httpguts.ValidHeaderFieldName(name) || slices.ContainsFunc(values, isInvalidValue) {
			return false
		}
		switch name {
		case "Upgrade", "Expect":
			return false
		case "Host", "User-Agent", "Content-Length", "Transfer-Encoding", "Trailer": // not copied by net/http
		default:
			fields = append(fields, field{name, values})
		}
	}
	slices.SortFunc(fields, func(a, b field) int { return strings.Compare(a.name, b.name) })

	w.WriteString(req.Method)
	w.WriteByte(' ')
	w.WriteString(target)
	w.WriteString(" HTTP/1.1\r\n")
	writeField(w, "Host", host)
	writeField(w, "User-Agent", agent)
	switch {
	case isChunked(req):
		writeField(w, "Transfer-Encoding", "chunked")
	case expectsBody(req.Method):
		writeField(w, "Content-Length", strconv.FormatInt(req.ContentLength, 10))
	}
	for _, f := range fields {
		for _, value := range f.values {
			writeField(w, f.name, value)
		}
	}
	return true
}

// writeBody reads the body of req, if it has one, and writes it as http.Request.Write does.
func writeBody(w *bytes.Buffer, req *http.Request) error {
	if !hasBody(req) {
		return nil
	}
	body := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(body)
	body.Reset()
	n, err := body.ReadFrom(req.Body)
	switch {
	case err != nil:
		return err
	case isChunked(req) && n > 0:
		w.Write(strconv.AppendInt(w.AvailableBuffer(), n, 16))
		w.WriteString("\r\n")
		w.Write(body.Bytes())
		w.WriteString("\r\n0\r\n\r\n")
	case isChunked(req):
		w.WriteString("0\r\n\r\n")
	case n != req.ContentLength:
		return fmt.Errorf("http: ContentLength=%d with Body length %d", req.ContentLength, n)
	default:
		w.Write(body.Bytes())
	}
	return nil
}

func hasBody(req *http.Request) bool { return req.Body != nil && req.Body != http.NoBody }

// isChunked reports whether req has a body of unknown length.
func isChunked(req *http.Request) bool { return hasBody(req) && req.ContentLength <= 0 }

func expectsBody(method string) bool {
	return method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch
}

func writeField(w *bytes.Buffer, name, value string) {
	w.WriteString(name)
	w.WriteString(": ")
	w.WriteString(textproto.TrimString(value))
	w.WriteString("\r\n")
}

// first stands in for http.Header.Get where the name is known to be canonical.
func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

func isInvalidValue(v string) bool { return !httpguts.ValidHeaderFieldValue(v) }
