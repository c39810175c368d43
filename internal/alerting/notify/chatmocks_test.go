package notify

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf16"
)

const (
	botSecret   = "AAs3cretAAs3cretAAs3cretAAs3cret_-x"
	telegramURL = "http://telegram.invalid/bot1234567:" + botSecret + "/sendMessage?chat_id=-100200&message_thread_id=7"
	discordURL  = "http://discord.invalid/api/webhooks/1234567/" + botSecret + "?thread_id=7"
)

// chatService applies the documented rules of Telegram or Discord, and shows messages as its app would.
type chatService struct {
	format string

	mu sync.Mutex
	// refusal, if set, answers the next request.
	refusal    func(http.ResponseWriter, *http.Request)
	header     http.Header // of each success
	requests   []time.Time
	shown      []string
	violations []string
}

func (s *chatService) webhook() string {
	return s.format + "=" + map[string]string{formatTelegram: telegramURL, formatDiscord: discordURL}[s.format]
}

func (s *chatService) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := httptest.NewRecorder()
	s.requests = append(s.requests, time.Now())
	if refuse := s.refusal; refuse != nil {
		s.refusal = nil
		refuse(w, r)
		return w.Result(), nil
	}
	show := s.showTelegram
	if s.format == formatDiscord {
		show = s.showDiscord
	}
	text, err := show(r)
	if err != nil {
		s.violations = append(s.violations, err.Error())
		w.WriteHeader(http.StatusBadRequest)
		return w.Result(), nil
	}
	s.shown = append(s.shown, text)
	resp := w.Result()
	resp.Header = s.header
	return resp, nil
}

func (s *chatService) requestsWithin(d time.Duration) (n int) {
	for _, at := range s.requests {
		if time.Since(at) < d {
			n++
		}
	}
	return n
}

// telegramDetects matches what Telegram turns into a mention, a command, a tag or a link.
var telegramDetects = regexp.MustCompile(`[@/#$]\w|\w\.[a-z]{2}|://`)

// ownLinks matches the links to the page that these tests configure.
var ownLinks = regexp.MustCompile(`https://page\.invalid/(alerts|incidents/\d+)`)

func (s *chatService) showTelegram(r *http.Request) (string, error) {
	var body struct {
		Chat      int64  `json:"chat_id"`
		Topic     int64  `json:"message_thread_id"`
		ParseMode string `json:"parse_mode"`
		Text      string
		Entities  []entity
		Preview   struct {
			IsDisabled bool `json:"is_disabled"`
		} `json:"link_preview_options"`
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return "", err
	}
	units := utf16.Encode([]rune(body.Text))
	switch {
	case body.Chat != -100200 || body.Topic != 7 || !strings.HasSuffix(r.URL.Path, botSecret+"/sendMessage"):
		return "", fmt.Errorf("the chat was not found: %+v", body)
	case s.requestsWithin(time.Second) > 1 || s.requestsWithin(time.Minute) > 20:
		return "", fmt.Errorf("too many requests: %v", s.requests)
	case len(units) == 0 || len(units) > 4096 || len(body.Entities) > 100:
		return "", fmt.Errorf("the text has %d units and %d entities", len(units), len(body.Entities))
	case body.ParseMode != "" || !body.Preview.IsDisabled:
		return "", fmt.Errorf("markup or previews are on: %+v", body)
	}
	end := 0
	for _, e := range body.Entities {
		if e.Offset < end || e.Length <= 0 || e.Offset+e.Length > len(units) {
			return "", fmt.Errorf("the entity %+v does not fit", e)
		}
		end = e.Offset + e.Length
		if e.Type == "code" {
			copy(units[e.Offset:], slices.Repeat([]uint16{' '}, e.Length))
		}
	}
	outsideCode := ownLinks.ReplaceAllString(string(utf16.Decode(units)), "")
	if found := telegramDetects.FindString(outsideCode); found != "" {
		return "", fmt.Errorf("%q is no text in %q", found, body.Text)
	}
	return body.Text, nil
}

var (
	discordState = regexp.MustCompile(`(?m)^(\S+ )?\*\*([A-Z]+|[A-Z][a-z]+:)\*\* `)
	discordLink  = regexp.MustCompile(`(?m) <(` + ownLinks.String() + `)>$`)
	// discordDetects matches markup, mentions, links, emoji, and the beginnings of lists and headings.
	discordDetects = regexp.MustCompile("(?m)[*_~`|<>\\[\\]@]|://|:\\w+:|\\w\\.[a-z]{2}|^(#|-|\\d+\\. )")
)

func (s *chatService) showDiscord(r *http.Request) (string, error) {
	var body struct {
		Content  string
		Flags    int
		Mentions struct{ Parse []string } `json:"allowed_mentions"`
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return "", err
	}
	length := len(utf16.Encode([]rune(body.Content)))
	switch {
	case r.URL.Query().Get("wait") != "true" || r.URL.Query().Get("thread_id") != "7":
		return "", fmt.Errorf("the query is %q", r.URL.RawQuery)
	case s.requestsWithin(2*time.Second) > 5 || s.requestsWithin(time.Minute) > 30:
		return "", fmt.Errorf("too many requests: %v", s.requests)
	case length == 0 || length > 2000:
		return "", fmt.Errorf("the content has %d units", length)
	case body.Mentions.Parse == nil || len(body.Mentions.Parse) > 0 || body.Flags != 4:
		return "", fmt.Errorf("mentions or previews are on: %+v", body)
	}
	content := discordState.ReplaceAllString(body.Content, "$1$2 ")
	_, active := unescape(discordLink.ReplaceAllString(content, ""))
	if found := discordDetects.FindString(active); found != "" {
		return "", fmt.Errorf("%q is no text in %q", found, body.Content)
	}
	shown, _ := unescape(discordLink.ReplaceAllString(content, " $1"))
	return shown, nil
}

// unescape applies Markdown's backslashes. In active, "!" stands for each escaped character.
func unescape(text string) (shown, active string) {
	runes := []rune(text)
	for i := 0; i < len(runes); i++ {
		escapes := runes[i] == '\\' && i+1 < len(runes) && (unicode.IsPunct(runes[i+1]) || unicode.IsSymbol(runes[i+1]))
		if escapes {
			i++
			active += "!"
		} else {
			active += string(runes[i])
		}
		shown += string(runes[i])
	}
	return shown, active
}
