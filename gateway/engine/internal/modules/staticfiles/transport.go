package staticfiles

import (
	"io"
	"net/http"
	"strconv"
	"strings"
)

// RoundTrip answers the call to a backend as a server would. http.NewFileTransport cannot be given an ETag.
func (f *folder) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		req.Body.Close()
	}
	own := req.Clone(req.Context())
	if folder, ok := strings.CutSuffix(own.URL.Path, "/"+index); ok { // net/http would redirect
		own.URL.Path = folder + "/"
	}
	body, pipe := io.Pipe()
	w := &pipedResponse{body: pipe, header: http.Header{}, head: make(chan *http.Response)}
	go func() {
		defer pipe.Close()
		f.ServeHTTP(w, own)
		w.WriteHeader(http.StatusOK)
	}()
	resp := <-w.head
	resp.Request, resp.Body = req, body
	if n, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64); err == nil {
		resp.ContentLength = n
	}
	return resp, nil
}

// pipedResponse turns what a handler writes into a response.
type pipedResponse struct {
	header http.Header
	head   chan *http.Response
	begun  bool
	body   io.Writer
}

// Header implements http.ResponseWriter.
func (w *pipedResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *pipedResponse) WriteHeader(status int) {
	if !w.begun {
		w.begun = true
		w.head <- &http.Response{
			Status: strconv.Itoa(status) + " " + http.StatusText(status), StatusCode: status, Proto: "HTTP/1.0", ProtoMajor: 1,
			Header: w.header.Clone(), ContentLength: -1,
		}
	}
}

// Write implements http.ResponseWriter.
func (w *pipedResponse) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(p)
}
