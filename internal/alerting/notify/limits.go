package notify

import (
	"context"
	"encoding/json"
	"sync"
	"time"
	"unicode/utf16"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// chatLimit is what a service allows in one chat.
type chatLimit struct {
	// pause is the least time between two requests.
	pause time.Duration
	// fits reports whether the service takes a message without cuts.
	fits func(message) bool
}

// chatLimits has the formats whose messages are short. They get many alerts in several messages.
var chatLimits = map[string]chatLimit{
	formatDiscord:    {pause: discordInterval, fits: message.fitsDiscord},
	formatTelegram:   {pause: telegramInterval, fits: message.fitsTelegram},
	formatGoogleChat: {pause: googleChatInterval, fits: message.fitsGoogleChat},
	formatNtfy:       {pause: ntfyInterval, fits: message.fitsNtfy},
}

// fitting returns the first notices of a batch that fit into one message. It returns at least one.
func (r *receiver) fitting(batch []notice) []notice {
	if isChat(r.target.format) {
		batch = withFirstOfEachGroup(batch)
	}
	limit, isLimited := chatLimits[r.target.format]
	for isLimited && len(batch) > 1 && !limit.fits(r.message(batch)) {
		batch = batch[:len(batch)-1]
	}
	return batch
}

// utf16Length returns the length of a text as Telegram and Discord measure it.
func utf16Length(text string) (n int) {
	for _, r := range text {
		n += utf16.RuneLen(r)
	}
	return n
}

// A pacer spaces the requests to one receiver, including tests and retries. Its zero value is ready.
type pacer struct {
	mu   sync.Mutex
	next time.Time
}

// wait returns when a request may be sent. The one after it waits for a further pause.
func (p *pacer) wait(ctx context.Context, pause time.Duration) error {
	p.mu.Lock()
	delay := max(time.Until(p.next), 0)
	p.next = time.Now().Add(delay + pause)
	p.mu.Unlock()
	if delay == 0 {
		return nil
	}
	return sleep.For(ctx, delay)
}

// delay lets no request be sent for some time.
func (p *pacer) delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if until := time.Now().Add(d); until.After(p.next) {
		p.next = until
	}
}

// retryAfterIn returns the pause that Discord or Telegram asks for in the body of a refusal, or 0.
func retryAfterIn(body []byte) time.Duration {
	var response struct {
		RetryAfter float64 `json:"retry_after"` // Discord
		Parameters struct {
			RetryAfter float64 `json:"retry_after"` // Telegram
		} `json:"parameters"`
	}
	if json.Unmarshal(body, &response) != nil {
		return 0
	}
	return boundedSeconds(max(response.RetryAfter, response.Parameters.RetryAfter), maxRetryAfter)
}

// boundedSeconds converts a number from outside to a duration from 0 to limit.
func boundedSeconds(seconds float64, limit time.Duration) time.Duration {
	if seconds > 0 { // This is false for NaN.
		return time.Duration(min(seconds, limit.Seconds()) * float64(time.Second))
	}
	return 0
}
