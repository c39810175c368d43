package request

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

func streamedUpload(body io.Reader) *Upload {
	u := &Upload{body: body, rules: &UploadRules{Payload: budget.Rule{MaxBytes: 1 << 20}}}
	u.streamed.Store(true)
	return u
}

func TestUploadStaysAtItsEnd(t *testing.T) {
	pr, pw := io.Pipe()
	go func() { io.WriteString(pw, "all"); pw.Close() }()
	u := streamedUpload(pr)
	if b, err := io.ReadAll(u); string(b) != "all" || err != nil || u.underWay() {
		t.Fatalf("read %q, %v, under way %v", b, err, u.underWay())
	}
	u.Close()
	pr.Close() // as the server does when the answer begins
	if n, err := u.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		t.Errorf("Read at the end = %d, %v; want 0, EOF", n, err)
	}
}

// Reasons must cost a successful request no allocation.
func TestNotingASuccessAllocatesNothing(t *testing.T) {
	all, resp := &Transfers{}, &proxy.Response{IsComplete: true, Data: map[string]any{"a": 1}}
	remote := &config.Backend{Host: []string{"http://backend"}, Target: "data"}
	p := all.NotingFailures(remote, "", func(context.Context, *proxy.Request) (*proxy.Response, error) { return resp, nil })
	judge := newResultJudge(&config.EndpointConfig{Backend: []*config.Backend{remote}})
	c, _ := gin.CreateTestContext(httptest.NewRecorder())
	tr, r := &Transfer{ResponseWriter: c.Writer, all: all}, &proxy.Request{}
	if n := testing.AllocsPerRun(100, func() {
		resp, err := p(t.Context(), r)
		tr.Failure = judge.failureOf(t.Context(), tr, resp, err)
		if tr.Conclusion(c).Reason != "" {
			t.Error("the request has failed")
		}
	}); n != 0 {
		t.Errorf("got %v allocations; want 0", n)
	}
}

// A backend can answer before the transport has read the first byte of the body. The
// server must leave that body to the transport, which it does if the connection closes.
func TestStreamBeforeTheUploadBegins(t *testing.T) {
	for want, read := range map[string]bool{"close": false, "": true} {
		c, _ := gin.CreateTestContext(httptest.NewRecorder())
		c.Request = httptest.NewRequest(http.MethodPost, "/", strings.NewReader("cargo"))
		u := streamedUpload(c.Request.Body)
		p := func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			if read {
				io.Copy(io.Discard, r.Body)
			}
			return &proxy.Response{Io: strings.NewReader("")}, nil
		}
		if _, err := u.pass(c, c, p, &proxy.Request{Body: u}); err != nil {
			t.Fatal(err)
		}
		if got := c.Writer.Header().Get("Connection"); got != want {
			t.Errorf("body read %v: Connection is %q; want %q", read, got, want)
		}
	}
}
