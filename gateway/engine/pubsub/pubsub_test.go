package pubsub

import (
	"context"
	"crypto/rand"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	_ "gocloud.dev/pubsub/mempubsub"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func request(body string) *proxy.Request {
	return &proxy.Request{Query: url.Values{}, Headers: map[string][]string{"X-A": {"1"}}, Body: io.NopCloser(strings.NewReader(body))}
}

// TestMessages sends requests to a topic, and gets them as answers.
func TestMessages(t *testing.T) {
	topic := "mem://orders-" + rand.Text() // a topic lasts as long as the process
	p := NewPublisher(topic)
	s := NewSubscriber(topic, encoding.NewJSONDecoder(false), proxy.NewEntityFormatter(&config.Backend{AllowList: []string{"n"}}))
	if _, err := p.Publish(t.Context(), request("")); err != nil { // makes the topic
		t.Fatal(err)
	}
	if _, err := s.subscription.get(t.Context()); err != nil { // it gets only later messages
		t.Fatal(err)
	}
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := s.Next(soon, nil); err == nil {
		t.Error("an answer without a message")
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	for _, body := range []string{`{"n": 1, "m": 2}`, `no JSON`} {
		if _, err := p.Publish(t.Context(), request(body)); err != nil {
			t.Fatal(err)
		}
	}
	good, bad := 0, 0
	for good == 0 || bad == 0 {
		resp, err := s.Next(ctx, nil)
		switch {
		case ctx.Err() != nil:
			t.Fatalf("%d good and %d bad messages came; want one of each", good, bad)
		case err != nil:
			bad++
		case len(resp.Data) == 1 && resp.Data["n"] != nil:
			good++
		default:
			t.Fatalf("got %v", resp.Data)
		}
	}
	p.Close()
	s.Close()
	if _, err := p.Publish(t.Context(), request("")); err != errClosed {
		t.Errorf("after the end: got %v", err)
	}
}

func TestCheck(t *testing.T) {
	for topic, want := range map[string]string{"nats://orders": "", "gcppubsub://projects/a/topics/b": "", "http://a/b": "want a host such as nats://", "orders": "want a host"} {
		err := CheckTopic(topic)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("CheckTopic(%q) = %v; want %q", topic, err, want)
		}
		if again := CheckSubscription(topic); (again == nil) != (err == nil) {
			t.Errorf("CheckSubscription(%q) = %v", topic, again)
		}
	}
}
