package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// ReceiverSettings say where a receiver's alerts go, and which it gets.
//
// URL, Key and Password are secrets, which no response has. A change that leaves one of them empty keeps the stored
// one, unless it also changes Format, Server or User.
type ReceiverSettings struct {
	// Name has up to 40 lower-case letters, digits, dots, hyphens and underscores. It defaults to the format, and
	// cannot be changed.
	Name string `json:"name,omitempty"`
	// Format is slack, teams, discord, telegram, googlechat, ntfy, json, pagerduty or email. If it is empty, it follows from
	// URL, Key or To.
	Format string `json:"format,omitempty"`
	// URL is that of a chat or a webhook.
	URL string `json:"url,omitempty"`
	// Key is the integration key of a service in PagerDuty.
	Key string `json:"key,omitempty"`
	// Server is the mail server: smtp://HOST[:PORT] for STARTTLS, smtps://HOST[:PORT] for TLS, or
	// smtp+insecure://HOST[:PORT]. For PagerDuty it is the URL of the Events API, which defaults to that of the US region.
	Server string `json:"server,omitempty"`
	// To is the address of a mailbox, and From that of the sender, which defaults to User.
	To   string `json:"to,omitempty"`
	From string `json:"from,omitempty"`
	// User and Password are the login at the mail server, if it needs one.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`

	// Severity is the lowest that it gets. Empty means all.
	Severity Severity `json:"severity,omitempty"`
	// Services and Environments limit it to some names. An exclamation mark before a name excludes it.
	Services     []string `json:"services,omitempty"`
	Environments []string `json:"environments,omitempty"`
	// Weekly is when a chat or a mailbox gets the weekly message, such as "mon 09:00 Europe/Berlin".
	Weekly string `json:"weekly,omitempty"`
}

// Receiver is a receiver with its state.
type Receiver struct {
	AlertReceiver
	// Settings is set for a stored receiver, and has no secrets. A receiver of flags cannot be changed.
	Settings *ReceiverSettings `json:"settings,omitempty"`
	// Version changes with the settings of a stored receiver. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// AlertSettings are the heartbeat, the address for links, and the time zone of messages.
type AlertSettings struct {
	// PageURL is where browsers reach the web UI. Messages link to it.
	PageURL string `json:"page_url,omitempty"`
	// TimeZone is that of the times in messages, such as Europe/Berlin. Empty means UTC.
	TimeZone string `json:"time_zone,omitempty"`
	// HeartbeatHost is the host of the watchdog's URL, whose rest is a secret.
	HeartbeatHost string `json:"heartbeat_host,omitempty"`
	// LastHeartbeat is when the watchdog last accepted one. HeartbeatError says why the last call failed.
	LastHeartbeat  time.Time `json:"last_heartbeat,omitzero"`
	HeartbeatError string    `json:"heartbeat_error,omitempty"`
	// HeartbeatWithheld says why the manager sends no heartbeats at present, so that the watchdog raises its alarm.
	HeartbeatWithheld string `json:"heartbeat_withheld,omitempty"`
	// PageURLFlag and HeartbeatFlag name the flag that decides a setting. It then cannot be changed.
	PageURLFlag   string `json:"page_url_flag,omitempty"`
	HeartbeatFlag string `json:"heartbeat_flag,omitempty"`
	// ReadOnly says why neither these settings nor receivers can be saved. It is empty if they can.
	ReadOnly string `json:"read_only,omitempty"`
	// Silent says why a restored manager holds back alerts and heartbeats, as the rest of a sentence that begins with
	// "This manager". It is empty if it does send them.
	Silent string `json:"silent,omitempty"`
	// Version changes with what is stored. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// AlertSettingsChange is the body of PATCH /v1/alert-settings. A field that is missing keeps its setting, and an
// empty one removes it.
type AlertSettingsChange struct {
	PageURL  *string `json:"page_url,omitempty"`
	TimeZone *string `json:"time_zone,omitempty"`
	// HeartbeatURL is called each minute while the manager can alert. No response has it.
	HeartbeatURL *string `json:"heartbeat_url,omitempty"`
	// HeartbeatToken is a bearer token for that URL, and is only taken together with it.
	HeartbeatToken string `json:"heartbeat_token,omitempty"`
}

// Receivers calls GET /v1/receivers.
func (c *Client) Receivers(ctx context.Context) ([]Receiver, error) {
	list, err := call[List[Receiver]](ctx, c, http.MethodGet, "/v1/receivers", nil)
	return list.Items, err
}

// AddReceiver calls POST /v1/receivers.
func (c *Client) AddReceiver(ctx context.Context, s ReceiverSettings) (Receiver, error) {
	return call[Receiver](ctx, c, http.MethodPost, "/v1/receivers", s)
}

// ChangeReceiver calls PUT /v1/receivers/{name}.
func (c *Client) ChangeReceiver(ctx context.Context, s ReceiverSettings) (Receiver, error) {
	return call[Receiver](ctx, c, http.MethodPut, "/v1/receivers/"+url.PathEscape(s.Name), s)
}

// RemoveReceiver calls DELETE /v1/receivers/{name}.
func (c *Client) RemoveReceiver(ctx context.Context, name string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/receivers/"+url.PathEscape(name), nil)
	return err
}

// TestReceiver calls POST /v1/receivers/test. The outcome has an Error if the test alert was not accepted.
func (c *Client) TestReceiver(ctx context.Context, s ReceiverSettings) (AlertReceiver, error) {
	return call[AlertReceiver](ctx, c, http.MethodPost, "/v1/receivers/test", s)
}

// AlertSettings calls GET /v1/alert-settings.
func (c *Client) AlertSettings(ctx context.Context) (AlertSettings, error) {
	return call[AlertSettings](ctx, c, http.MethodGet, "/v1/alert-settings", nil)
}

// ChangeAlertSettings calls PATCH /v1/alert-settings.
func (c *Client) ChangeAlertSettings(ctx context.Context, change AlertSettingsChange) (AlertSettings, error) {
	return call[AlertSettings](ctx, c, http.MethodPatch, "/v1/alert-settings", change)
}
