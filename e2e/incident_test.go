//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A drill plays scenes side by side, each in a group of its own.
type drill struct {
	*cluster
	stages []*stage
	strays map[string]bool // keys of the lines that belong to no scene

	mu     sync.Mutex
	alerts []sentAlert
}

type sentAlert struct {
	Status      string
	Labels      map[string]string
	Annotations map[string]string
	at          time.Time
}

// startDrill starts a manager with default settings and a webhook, and the scenes whose names match.
func startDrill(t *testing.T, names string) *drill {
	d := &drill{strays: map[string]bool{}}
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Alerts []sentAlert }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Errorf("the webhook's body: %v", err)
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		for _, a := range body.Alerts {
			a.at = time.Now()
			d.alerts = append(d.alerts, a)
		}
	}))
	t.Cleanup(webhook.Close)
	d.cluster = startManager(t, "--alert-webhook", "json="+webhook.URL)
	chosen, err := regexp.Compile("^(" + names + ")$")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, sc := range scenes {
		all = append(all, sc.name)
		if chosen.MatchString(sc.name) {
			s := newStage(d.cluster, sc)
			s.begin = sc.setUp(s)
			d.stages = append(d.stages, s)
		}
	}
	if len(d.stages) == 0 {
		t.Fatalf("no scene is called %q; there are: %s", names, strings.Join(all, ", "))
	}
	for _, s := range d.stages {
		s.open()
	}
	return d
}

// play begins all scenes. The last ones take some seconds to begin, so they come first.
func (d *drill) play() {
	for _, s := range slices.Backward(d.stages) {
		s.began = time.Now()
		s.begin()
	}
}

// alertOf returns the first notification of an incident.
func (d *drill) alertOf(key string) (sentAlert, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(d.alerts, func(a sentAlert) bool { return "incident/"+a.Labels["incident"] == key })
	if i < 0 {
		return sentAlert{}, false
	}
	return d.alerts[i], true
}

func hourMinute(t time.Time) string { return t.Local().Format("15:04") }

func lineOf(t api.Trouble) string {
	if t.Incident != nil {
		return t.Incident.Sentence(hourMinute)
	}
	return t.Subject + " " + t.Text
}

// look reads the summary once, and gives each stage its lines.
func (d *drill) look() {
	c, err := d.client.Cluster(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	// On a busy machine, gossip suspects a node now and then.
	c.Health.Attention = slices.DeleteFunc(c.Health.Attention, func(t api.Trouble) bool { return t.Severity == api.Info || strings.HasPrefix(t.Text, "is suspected") })
	for _, s := range d.stages {
		s.lines = slices.DeleteFunc(slices.Clone(c.Health.Attention), func(t api.Trouble) bool { return !s.concerns(t) })
		for _, t := range s.lines {
			if s.want == "" && s.sentence == "" || s.named.IsZero() && s.want != "" && regexp.MustCompile(s.want).MatchString(lineOf(t)) {
				s.named, s.sentence, s.key = time.Now(), lineOf(t), t.Key
			}
		}
	}
	for _, t := range c.Health.Attention {
		if !d.strays[t.Key] && !slices.ContainsFunc(d.stages, func(s *stage) bool { return s.concerns(t) }) {
			d.strays[t.Key] = true
			d.t.Errorf("no scene explains the line %q", lineOf(t))
		}
	}
}

// concerns reports whether a line is about the stage's group, nodes or backends.
func (s *stage) concerns(t api.Trouble) bool {
	if t.Incident != nil {
		return slices.Contains(t.Incident.Groups, s.group)
	}
	return strings.HasSuffix(t.Subject, " to "+s.name) || slices.Contains(s.hosts, t.Subject) ||
		slices.ContainsFunc(s.nodes, func(n *node) bool { return n.name == t.Subject })
}

// TestIncident follows one incident to the summary, the webhook, an example request and the history.
func TestIncident(t *testing.T) {
	testkit.Parallel(t)
	d := startDrill(t, "dns")
	d.play()
	s := d.stages[0]
	testkit.WaitFor(t, "the incident is named, sent and recorded", func() error {
		d.look()
		if _, sent := d.alertOf(s.key); !sent || len(s.lines) != 1 {
			return fmt.Errorf("sent: %v, lines: %+v", sent, s.lines)
		}
		if out := d.must("events", "--kind", "incident."); !strings.Contains(out, "DNS lookup failed") {
			return fmt.Errorf("events: %s", out)
		}
		return d.checkExamples(s.lines[0].Incident)
	})
	alert, _ := d.alertOf(s.key)
	for what, text := range map[string]string{"the alert": alert.Annotations["summary"], "status": d.must("status"), "incidents": d.must("incidents", "--since", "10m")} {
		if !regexp.MustCompile(s.want).MatchString(text) {
			t.Errorf("%s: got %q; want %q", what, text, s.want)
		}
	}
}

// checkExamples asks the API for the requests that an incident links to.
func (d *drill) checkExamples(in *api.Incident) error {
	if in == nil || in.Examples == "" {
		return nil
	}
	var list api.RequestList
	if err := d.get("/v1"+in.Examples, d.token("admin.token"), &list); err != nil {
		return err
	}
	if len(list.Items) == 0 {
		return fmt.Errorf("%s finds no request", in.Examples)
	}
	return nil
}
