package direct

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"testing"
)

func requestOf(host, path, query, name, value string) *http.Request {
	h := http.Header{"User-Agent": {"test"}, "X-Forwarded-For": {"127.0.0.1"}, "Accept": {"b", "a"}}
	h[name] = []string{value, "second"}
	return &http.Request{Method: http.MethodGet, URL: &url.URL{Scheme: "http", Host: host, Path: path, RawQuery: query}, Header: h}
}

func FuzzWriteRequest(f *testing.F) {
	for _, name := range []string{"Cookie", "lower", "User-Agent", "Host", "Content-Length", "Transfer-Encoding", "Trailer", "Connection", "a b", ""} {
		for _, value := range []string{"", " ", "5", "close", "\t padded ", "a\r\nb", "é\xff"} {
			f.Add("backend:80", "/a", "", name, value)
		}
	}
	for _, odd := range []string{"", "a b", "a\r\n", "\x7f", "bücher", "[::1%lo]:80", "[::1]", "//a", "*"} {
		f.Add(odd, "/", "", "A", "b")
		f.Add("backend", odd, "", "A", "b")
		f.Add("backend", "/", odd, "A", "b")
	}
	f.Fuzz(func(t *testing.T, host, path, query, name, value string) {
		var got, want bytes.Buffer
		req := requestOf(host, path, query, name, value)
		if !writeRequest(&got, req) {
			return
		}
		if err := req.Write(&want); err != nil || got.String()+"\r\n" != want.String() {
			t.Errorf("got %q; want %q, %v", &got, &want, err)
		}
		for _, length := range []int64{-1, 0, int64(len(value))} {
			got.Reset()
			want.Reset()
			post := withShortBody(req, http.MethodPost, value, length)
			writeRequest(&got, post)
			got.WriteString("\r\n")
			err := errors.Join(writeBody(&got, post), withShortBody(req, http.MethodPost, value, length).Write(&want))
			if len(value) <= MaxBodyBytes && (err != nil || got.String() != want.String()) {
				t.Errorf("length %d: got %q; want %q, %v", length, &got, &want, err)
			}
		}
	})
}

func BenchmarkWriteRequest(b *testing.B) {
	req := requestOf("backend:80", "/users/7", "", "X-Forwarded-Host", "gateway")
	for name, write := range map[string]func(*bytes.Buffer, *http.Request) bool{
		"direct":   writeRequest,
		"standard": func(w *bytes.Buffer, req *http.Request) bool { return req.Write(w) == nil },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var w bytes.Buffer
			for b.Loop() {
				w.Reset()
				if !write(&w, req) {
					b.Fatal("the request was not written")
				}
			}
		})
	}
}
