package direct

import (
	"bufio"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

const commonAnswer = statusOK + "Date: Fri, 01 Mar 2024 12:30:45 GMT\r\ncontent-type: application/json\r\nConnection: Keep-Alive\r\n" +
	"Set-Cookie: a\r\nContent-Length: 2\r\nSet-Cookie: b\r\n\r\n{}"

func arrivedReader(answer string) *bufio.Reader {
	in := bufio.NewReader(strings.NewReader(answer))
	in.Peek(1)
	return in
}

func TestCommonResponseIsRead(t *testing.T) {
	if readCommonResponse(arrivedReader(commonAnswer), nil) == nil {
		t.Errorf("%q was left to net/http", commonAnswer)
	}
}

func FuzzReadCommonResponse(f *testing.F) {
	f.Add(commonAnswer)
	for _, status := range []string{"200", "200 ", "200  OK ", "200 OK\nA: b", "200 OK\r", "2000 OK", "204 No Content"} {
		f.Add("HTTP/1.1 " + status + "\r\nContent-Length: 2\r\n\r\nabc")
	}
	for _, name := range []string{"a-b", "A ", " A", "", "é", "content-length", "Transfer-Encoding", "Trailer", "Pragma", "Connection"} {
		for _, value := range []string{
			"", "\t2 ", "02", "+2", "0", "9", "9223372036854775808", "chunked", "no-cache", "keep-alive, close", "a\r\n b", "a\n\nb", "a\r", "\x00", "\xff",
		} {
			f.Add(statusOK + name + ":" + value + "\r\n\r\nabc")
			f.Add(statusOK + "Content-Length: 2\r\n" + name + ":" + value + "\r\n\r\nabc")
		}
	}
	req := &http.Request{Method: http.MethodGet}
	outcome := func(r *http.Response, in io.Reader) []any {
		body, err := io.ReadAll(r.Body)
		rest, _ := io.ReadAll(in)
		r.Body = nil
		return []any{*r, string(body), err, string(rest)}
	}
	f.Fuzz(func(t *testing.T, answer string) {
		in, standardIn := arrivedReader(answer), arrivedReader(answer)
		resp := readCommonResponse(in, req)
		if resp == nil {
			if rest, _ := io.ReadAll(in); string(rest) != answer {
				t.Fatalf("%q: only %q is left for net/http", answer, rest)
			}
			return
		}
		standard, err := http.ReadResponse(standardIn, req)
		if err != nil {
			t.Fatalf("%q: got no error; want %v", answer, err)
		}
		if got, want := outcome(resp, in), outcome(standard, standardIn); !reflect.DeepEqual(got, want) {
			t.Fatalf("%q:\n got %+v\nwant %+v", answer, got, want)
		}
	})
}

func BenchmarkReadResponse(b *testing.B) {
	for name, read := range map[string]func(*bufio.Reader) bool{
		"direct":   func(in *bufio.Reader) bool { return readCommonResponse(in, nil) != nil },
		"standard": func(in *bufio.Reader) bool { _, err := http.ReadResponse(in, nil); return err == nil },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			in := bufio.NewReader(nil)
			for b.Loop() {
				in.Reset(strings.NewReader(commonAnswer))
				in.Peek(1)
				if !read(in) {
					b.Fatal("the answer was not read")
				}
			}
		})
	}
}
