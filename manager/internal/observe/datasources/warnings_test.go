package datasources

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestAQueryOfTheEmptyGroupGetsAWarning(t *testing.T) {
	const query = `group:requests{group=""}`
	form := url.Values{"query": {query}}.Encode()
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, `{"data":%q}`, r.FormValue("query")) })
	for _, isLeft := range []bool{false, true} {
		post := httptest.NewRequest("POST", "/query", strings.NewReader(form))
		post.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for _, r := range []*http.Request{httptest.NewRequest("GET", "/query?"+form, nil), post} {
			w := httptest.NewRecorder()
			API{HasLeftEmptyGroup: func() bool { return isLeft }}.withWarnings(echo).ServeHTTP(w, r)
			got := w.Body.String()
			if strings.Contains(got, `"warnings"`) != isLeft || !strings.Contains(got, fmt.Sprintf("%q", query)) {
				t.Errorf("%s with HasLeftEmptyGroup %v: got %s", r.Method, isLeft, got)
			}
		}
	}
}
