package logs

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
)

func TestAccessLineIsGins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, took := range []time.Duration{0, 1234, 1234567, 1234567890, 77 * time.Second} {
			for method, path := range map[string]string{"GET": "/a", "PROPPATCH": "/%22%0A%C3%A9%FF" + strings.Repeat("/long", 100)} {
				var got, want strings.Builder
				r := gin.New()
				r.Use(gin.LoggerWithWriter(&want), textAccessLog(&got, nil))
				r.NoRoute(func(c *gin.Context) {
					time.Sleep(took)
					if took > time.Second {
						_ = c.Error(http.ErrHandlerTimeout)
					}
				})
				r.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, path, nil))
				if got.String() != want.String() || got.Len() == 0 {
					t.Errorf("got %q; want %q", &got, &want)
				}
			}
		}
	})
}

func TestTheAccessLogHasNoTokens(t *testing.T) {
	var got strings.Builder
	r := gin.New()
	r.Use(textAccessLog(&got, nil))
	r.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/reset/eyJhbGciOiJIUzI1NiJ9.e30.c2ln/bnk_abcdefgh12", nil))
	if want := `"/reset/REDACTED/bnk_REDACTED"`; !strings.Contains(got.String(), want) {
		t.Errorf("got %q; want %s", got.String(), want)
	}
}
