package notify

import (
	"encoding/json"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
)

// TestNtfyRecipe applies the templates in the manual's URL to a message, as ntfy does.
func TestNtfyRecipe(t *testing.T) {
	manual, err := os.ReadFile("../../docs/tasks/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	address, err := secretfile.Word(passwordFile(t, regexp.MustCompile(`https://ntfy\.sh/.*`).FindString(string(manual))))
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	m := message{page: "https://page.invalid"}
	for _, a := range down("a", "b") {
		m.alerts = append(m.alerts, notice{entry{Alert: a, Incident: api.Incident{ID: "7"}}, stepStart})
	}
	body, err := json.Marshal(m.json())
	if err != nil {
		t.Fatal(err)
	}
	var data any
	if err := json.Unmarshal(body, &data); err != nil {
		t.Fatal(err)
	}
	for param, want := range map[string]string{"t": "Binnacle: firing (2)", "m": "a is down https://page.invalid/incidents/7"} {
		var got strings.Builder
		if err := template.Must(template.New(param).Parse(u.Query().Get(param))).Execute(&got, data); err != nil || got.String() != want {
			t.Errorf("%s: got %q, %v; want %q", param, got.String(), err, want)
		}
	}
}
