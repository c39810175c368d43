package direct

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// readCommonResponse is http.ReadResponse for the most common answer: status
// 200, a length, and a well-formed header that has arrived as a whole. For any other
// answer it returns nil and consumes nothing.
func readCommonResponse(in *bufio.Reader, req *http.Request) *http.Response {
	const proto, lineEnd = "HTTP/1.1", "\r\n"
	arrived, _ := in.Peek(in.Buffered()) // cannot fail
	head, _, whole := bytes.Cut(arrived, []byte(lineEnd+lineEnd))
	if !whole || !bytes.HasPrefix(head, []byte(proto+" 200 ")) {
		return nil
	}
	if bytes.Contains(head, []byte("chunked")) { // too frequent to be parsed twice
		return nil
	}
	status, fields, _ := strings.Cut(string(head[len(proto+" "):]), lineEnd)
	header, length := parseCommonFields(fields)
	if length == 0 || isInvalidValue(status) {
		return nil
	}
	_, _ = in.Discard(len(head) + len(lineEnd+lineEnd)) // cannot fail
	return &http.Response{
		Status: status, StatusCode: http.StatusOK, Proto: proto, ProtoMajor: 1, ProtoMinor: 1,
		Header: header, ContentLength: length, Body: &sizedBody{io.LimitedReader{R: in, N: length}}, Request: req,
	}
}

// parseCommonFields returns a header and its Content-Length. The length is 0 if there
// is none, or if net/http would refuse, correct or act on any other field.
func parseCommonFields(fields string) (http.Header, int64) {
	values := make([]string, strings.Count(fields, "\n")+1) // one allocation for all fields
	header := make(http.Header, len(values))
	var length uint64
	for line := range strings.SplitSeq(fields, "\r\n") {
		name, value, found := strings.Cut(line, ":")
		if !found || !httpguts.ValidHeaderFieldName(name) || isInvalidValue(value) {
			return nil, 0
		}
		name, value = http.CanonicalHeaderKey(name), textproto.TrimString(value)
		earlier := header[name]
		switch name {
		case "Transfer-Encoding", "Trailer", "Pragma":
			return nil, 0
		case "Connection":
			if !strings.EqualFold(value, "keep-alive") {
				return nil, 0
			}
		case "Content-Length":
			var err error
			if length, err = strconv.ParseUint(value, 10, 63); err != nil || earlier != nil {
				return nil, 0
			}
		}
		if earlier == nil {
			earlier, values = values[:0:1], values[1:]
		}
		header[name] = append(earlier, value)
	}
	return header, int64(length)
}

// sizedBody is a body of known length.
type sizedBody struct{ rest io.LimitedReader }

// Read returns io.EOF along with the last bytes, which frees the connection early.
func (b *sizedBody) Read(p []byte) (int, error) {
	n, err := b.rest.Read(p)
	if b.rest.N == 0 {
		err = io.EOF
	} else if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close does nothing, because the body around this one owns the connection.
func (*sizedBody) Close() error { return nil }
