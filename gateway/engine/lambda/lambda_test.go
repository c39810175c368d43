package lambda

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
)

// setenv keeps the SDK from this machine's own settings.
func setenv(t *testing.T) {
	for k, v := range map[string]string{
		"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null", "AWS_REGION": "", "AWS_CA_BUNDLE": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(k, v)
	}
}

func TestCall(t *testing.T) {
	setenv(t)
	aws := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Amz-Executed-Version", "7")
		if strings.Contains(r.URL.Path, "/text/") {
			io.WriteString(w, `"text"`)
			return
		}
		io.WriteString(w, `{"path": "`+r.URL.Path+`", "got": `+string(b)+`}`)
	}))
	defer aws.Close()
	call := func(c Config, r *proxy.Request) (*proxy.Response, error) {
		t.Helper()
		c.Region, c.Endpoint = "eu-west-1", aws.URL
		f, err := New(t.Context(), c, proxy.NewEntityFormatter(&config.Backend{}))
		if err != nil {
			t.Fatal(err)
		}
		return f.Call(t.Context(), r)
	}
	resp, err := call(Config{FunctionName: "price"}, &proxy.Request{Method: http.MethodGet, Params: map[string]string{"Id": "7"}})
	if err != nil || resp.Data["path"] != "/2015-03-31/functions/price/invocations" || resp.Data["got"].(map[string]any)["id"] != "7" || resp.Metadata.Headers["X-Amz-Executed-Version"][0] != "7" {
		t.Errorf("GET: got %+v, %v", resp, err)
	}
	resp, err = call(Config{}, &proxy.Request{Method: http.MethodPost, Params: map[string]string{"Function": "order"}, Body: io.NopCloser(strings.NewReader(`{"n": 1}`))})
	if err != nil || resp.Data["path"] != "/2015-03-31/functions/order/invocations" || resp.Data["got"].(map[string]any)["n"] != 1.0 {
		t.Errorf("POST: got %+v, %v", resp, err)
	}
	if _, err := call(Config{FunctionName: "text"}, &proxy.Request{Method: http.MethodGet}); err == nil || !strings.Contains(err.Error(), "not a JSON object") {
		t.Errorf("text: got %v", err)
	}
}

func TestNoRegion(t *testing.T) {
	setenv(t)
	if _, err := New(t.Context(), Config{}, nil); err == nil || !strings.Contains(err.Error(), "region is missing") {
		t.Errorf("got %v", err)
	}
}
