package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// The incidents that the demo can play.
const (
	outage  = "outage"
	hang    = "hang"
	slow    = "slow"
	redis   = "redis"
	garbage = "garbage"
	flaky   = "flaky"
	flap    = "flap"
	expired = "expired"
	keys    = "keys"
	flood   = "flood"
	silence = "silence"
	// noIncident ends the current incident.
	noIncident = "end"
)

var incidents = []struct{ name, text string }{
	{outage, "the orders backend refuses connections"},
	{hang, "the search backend stops responding"},
	{slow, "the orders backend takes 800 ms longer"},
	{redis, "Redis refuses the connections of payments, a service behind the orders backend"},
	{garbage, "the billing backend responds with HTML instead of JSON"},
	{flaky, "the billing backend fails 3 % of its calls"},
	{flap, "the stock backend is down for ten seconds of each minute"},
	{expired, "the consumer " + lateConsumer + " sends an expired token"},
	{keys, "tokens are signed with a key that was never published"},
	{flood, "one client exceeds its rate limit at /account, which harms nobody else"},
	{silence, "no requests arrive"},
	{noIncident, "everything works as before"},
}

const (
	// incidentDelay is the normal traffic before Options.Incident starts. The manager
	// compares with what is usual, so it must see some first.
	incidentDelay = 90 * time.Second
	// incidentFile in the demo's folder holds the name of the current incident.
	incidentFile = "incident"
	// incidentPoll is how often the demo looks for another incident.
	incidentPoll = 200 * time.Millisecond
)

// Incidents returns the name and description of each incident, separated by a tab.
// The last one, "end", ends any other.
func Incidents() []string {
	lines := make([]string, len(incidents))
	for i, in := range incidents {
		lines[i] = in.name + "\t" + in.text
	}
	return lines
}

// describeIncident returns what happens in an incident, or an error that lists the names.
func describeIncident(name string) (string, error) {
	var names []string
	for _, in := range incidents {
		if in.name == name {
			return in.text, nil
		}
		names = append(names, in.name)
	}
	return "", fmt.Errorf("unknown incident %q: want one of %s", name, strings.Join(names, ", "))
}

// Play starts an incident in the demo that runs in dir, and ends the previous one.
func Play(dir, name string, out io.Writer) error {
	text, err := describeIncident(name)
	if err != nil {
		return err
	}
	unlock, err := lockDir(dir)
	if err == nil {
		unlock()
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no demo runs in %s: name its folder with --dir (`make run` uses demo-data)", dir)
	}
	if err := writeIncident(dir, name); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: %s\n", name, text)
	return err
}

func writeIncident(dir, name string) error {
	return os.WriteFile(filepath.Join(dir, incidentFile), []byte(name+"\n"), 0o600)
}

// scene is the current incident, shared by the backends and the traffic. The zero
// value plays none.
type scene struct {
	incident atomic.Value
	// release is the index of the version of payments that runs.
	release atomic.Int32
}

func (s *scene) is(name string) bool {
	current, _ := s.incident.Load().(string)
	return cmp.Or(current, noIncident) == name
}

// follow plays the incident that dir's file names until ctx ends. It starts first,
// if that is set, after incidentDelay, unless the user has chosen one by then.
func (s *scene) follow(ctx context.Context, dir, first string, say func(string, ...any)) {
	var start <-chan time.Time
	if first != "" {
		start = time.After(incidentDelay)
	}
	for tick := time.Tick(incidentPoll); ; {
		select {
		case <-ctx.Done():
			return
		case <-start:
			if err := writeIncident(dir, first); err != nil {
				say("incident    %s cannot start: %v", first, err)
			}
		case <-tick:
		}
		b, _ := os.ReadFile(filepath.Join(dir, incidentFile)) // a missing or half-written file changes nothing
		name := strings.TrimSpace(string(b))
		if text, err := describeIncident(name); err == nil && !s.is(name) {
			start = nil
			s.incident.Store(name)
			say("incident    %s at %s: %s", name, time.Now().Format(time.TimeOnly), text)
		}
	}
}
