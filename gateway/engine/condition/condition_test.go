package condition

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

func TestAddSaysWhatIsWrong(t *testing.T) {
	for text, want := range map[string]string{
		`req_method == `:         "line 1 column 15 of the expression: Syntax error",
		"true &&\n req_body":     "line 2 column 2 of the expression: undeclared reference to 'req_body'",
		`req_method == 1`:        "found no matching overload",
		`req_method`:             "its type is string",
		``:                       "Syntax error",
		`resp_data.a`:            "",
		`1 / size(req_params)>0`: "",
	} {
		var s Set
		err := s.Add(text)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Add(%q) = %v; want %q", text, err, want)
		}
	}
}

// TestEndsWithItsRequest has a condition that would take hours.
func TestEndsWithItsRequest(t *testing.T) {
	var s Set
	if err := s.Add(`resp_data.l.all(a, resp_data.l.all(b, resp_data.l.all(c, resp_data.l.all(d, a + b + c + d >= 0))))`); err != nil {
		t.Fatal(err)
	}
	list := make([]any, 1000)
	for i := range list {
		list[i] = i
	}
	ctx, cancel := context.WithCancel(t.Context())
	p := s.Proxy(spelling.Kept{}, func(context.Context, *proxy.Request) (*proxy.Response, error) {
		cancel()
		return &proxy.Response{Data: map[string]any{"l": list}}, nil
	})
	if _, err := p(ctx, &proxy.Request{}); err == nil {
		t.Error("the condition held; want an error")
	}
}

func TestNoAnswer(t *testing.T) {
	var s Set
	if err := s.Add(`resp_completed`); err != nil {
		t.Fatal(err)
	}
	away := errors.New("away")
	if _, err := s.Proxy(spelling.Kept{}, func(context.Context, *proxy.Request) (*proxy.Response, error) { return nil, away })(t.Context(), &proxy.Request{}); err != away {
		t.Errorf("got %v; want %v", err, away)
	}
	if _, err := s.Proxy(spelling.Kept{}, func(context.Context, *proxy.Request) (*proxy.Response, error) { return nil, nil })(t.Context(), &proxy.Request{}); err == nil {
		t.Error("no answer passed")
	}
}

func FuzzAdd(f *testing.F) {
	f.Add(`req_method in ['GET', "PUT"] && resp_data.list.exists(e, e.t == 'y')`)
	f.Fuzz(func(_ *testing.T, text string) {
		var s Set
		_ = s.Add(text) // must not panic
		s.Reject(map[string]any{"sub": "a"})
	})
}
