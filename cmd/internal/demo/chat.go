package demo

import (
	"encoding/json"
	"html"
	"net"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// maxMessageBytes is far more than the manager sends.
const maxMessageBytes = 1 << 20

// A chat stands in for Slack. It takes the manager's messages on loopback, and prints them.
type chat struct {
	url    string
	server *http.Server
	// posted gets the text of each message, unless it is full.
	posted chan string
}

func startChat(say func(string, ...any)) (*chat, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	c := &chat{url: "http://" + ln.Addr().String(), posted: make(chan string, 64)}
	c.server = &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: c.handler(say)}
	go func() { _ = c.server.Serve(ln) }() // It ends with close.
	return c, nil
}

func (c *chat) close() { c.server.Close() }

func (c *chat) handler(say func(string, ...any)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var message struct {
			Text      string `json:"text"`
			HasMarkup bool   `json:"mrkdwn"`
		}
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessageBytes)).Decode(&message); err != nil {
			http.Error(w, "want a message for Slack: "+err.Error(), http.StatusBadRequest)
			return
		}
		text := withoutMarkup(message.Text, message.HasMarkup)
		say("\nchat        at %s\n    | %s", time.Now().Format(time.TimeOnly), strings.ReplaceAll(text, "\n", "\n    | "))
		select {
		case c.posted <- text:
		default:
		}
	}
}

var (
	slackLink  = regexp.MustCompile(`<([^|<>]+)\|([^<>]*)>`)
	slackState = regexp.MustCompile(`(?m)^\*([A-Z]+)\*`)
)

// withoutMarkup writes a message for Slack as plain text, with the addresses of its links.
func withoutMarkup(text string, hasMarkup bool) string {
	if hasMarkup {
		text = slackLink.ReplaceAllString(text, "$2: $1")
		text = slackState.ReplaceAllString(text, "$1")
	}
	return html.UnescapeString(text)
}
