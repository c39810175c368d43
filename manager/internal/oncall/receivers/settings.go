package receivers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/lastcall"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
)

// This file keeps the heartbeat, the address for links and the time zone.

const (
	// settingsPrefix and settingsKey make their key.
	settingsPrefix, settingsKey = "alert-settings/", "cluster"
	// maxSettingBytes bounds a URL or a token.
	maxSettingBytes = 2000

	onlyFlag = "--alert-flags-only"
)

type settings struct {
	PageURL  string           `json:"page_url,omitempty"`
	TimeZone string           `json:"time_zone,omitempty"`
	Watchdog heartbeat.Stored `json:"watchdog,omitzero"`
}

// Flags are the manager's own settings, which win over the stored ones.
type Flags struct {
	// Only turns off all that is stored.
	Only bool
	// PageURL is the value of its flag. HasPageURL says that the flag is given, even if it is empty.
	PageURL    string
	HasPageURL bool
	// HeartbeatFlag names the flag that is given for the heartbeat, even if it is empty. HeartbeatHost is that of its URL.
	HeartbeatFlag, HeartbeatHost string
}

func (s *Store) stored() settings {
	if s.o.Flags.Only {
		return settings{}
	}
	return s.settings.All()[settingsKey]
}

// PageURL returns the address for links, or "".
func (s *Store) PageURL() string {
	if s.o.Flags.HasPageURL {
		return s.o.Flags.PageURL
	}
	return s.o.CompleteURL(s.stored().PageURL)
}

// Watchdog returns the stored one, or zero if a flag decides.
func (s *Store) Watchdog() heartbeat.Stored {
	if s.o.Flags.HeartbeatFlag != "" {
		return heartbeat.Stored{}
	}
	return s.stored().Watchdog
}

// A Heart calls the watchdog of a Store; see heartbeat.Heart.
type Heart interface {
	Last() lastcall.Outcome
	WhyWithheld() string
}

// Settings returns those in effect.
func (s *Store) Settings(heart Heart) api.AlertSettings {
	shown := api.AlertSettings{
		PageURL:       s.PageURL(),
		TimeZone:      s.stored().TimeZone,
		HeartbeatHost: cmp.Or(s.o.Flags.HeartbeatHost, hostOf(s.Watchdog().URL)),
		HeartbeatFlag: s.o.Flags.HeartbeatFlag,
		ReadOnly:      s.whyReadOnly(),
		Version:       s.settingsVersion(),
	}
	if s.o.Silence != nil {
		shown.Silent = s.o.Silence()
	}
	if s.o.Flags.HasPageURL {
		shown.PageURLFlag = "--alert-page-url"
	}
	if shown.HeartbeatHost != "" {
		last := heart.Last()
		shown.LastHeartbeat, shown.HeartbeatError = last.Accepted, last.Error
		shown.HeartbeatWithheld = heart.WhyWithheld()
	}
	return shown
}

// settingsVersion covers the secrets too. Only admins read it, who can take those from a backup.
func (s *Store) settingsVersion() string { return etag.Of(s.stored()) }

// hostOf returns the part of a URL that is no secret, or "".
func hostOf(text string) string {
	u, err := secreturl.Parse(text)
	if err != nil {
		return ""
	}
	return u.Host
}

// changeSettings stores a change, and returns the settings before and after it.
func (s *Store) changeSettings(ctx context.Context, c api.AlertSettingsChange) (old, changed settings, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return old, changed, err
	}
	const isDecided = "%s: the manager runs with %s, which wins even if it is empty: remove that flag or its variable first"
	switch flags := s.o.Flags; {
	case c.PageURL != nil && flags.HasPageURL:
		return old, changed, httpkit.Fail(http.StatusConflict, isDecided, "page_url", "--alert-page-url")
	case c.HeartbeatURL != nil && flags.HeartbeatFlag != "":
		return old, changed, httpkit.Fail(http.StatusConflict, isDecided, "heartbeat_url", flags.HeartbeatFlag)
	}
	old = s.stored()
	if changed, err = old.with(c); err != nil {
		return old, changed, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	defer s.applyLocked()
	return old, changed, s.settings.Write(ctx, map[string]*settings{settingsKey: &changed})
}

// with returns the settings after a change. Its errors quote no URL.
func (s settings) with(c api.AlertSettingsChange) (settings, error) {
	if c.PageURL != nil {
		s.PageURL = strings.TrimSpace(*c.PageURL)
	}
	if c.TimeZone != nil {
		s.TimeZone = strings.TrimSpace(*c.TimeZone)
		if _, err := notify.ParseZone(s.TimeZone); err != nil {
			return s, fmt.Errorf("time_zone: %w", err)
		}
	}
	if c.HeartbeatURL != nil {
		s.Watchdog = heartbeat.Stored{URL: strings.TrimSpace(*c.HeartbeatURL), Token: strings.TrimSpace(c.HeartbeatToken)}
	}
	isNoWord := func(text string) bool { return len(text) > maxSettingBytes || strings.ContainsAny(text, " \t\r\n") }
	switch {
	case s.PageURL != "" && (hostOf(s.PageURL) == "" || isNoWord(s.PageURL) || strings.ContainsAny(s.PageURL, "@?#<>|")):
		return s, errors.New("page_url: want a URL that begins with http:// or https:// and has no login and no query, such as https://binnacle.example.com")
	case c.HeartbeatToken != "" && (c.HeartbeatURL == nil || s.Watchdog.URL == ""):
		return s, errors.New("heartbeat_token: it needs heartbeat_url")
	case isNoWord(s.Watchdog.Token):
		return s, errors.New("heartbeat_token: want one word")
	case s.Watchdog.URL == "":
		return s, nil
	}
	u, err := secreturl.Parse(s.Watchdog.URL)
	if err != nil || isNoWord(s.Watchdog.URL) {
		return s, errors.New("heartbeat_url: want one URL that begins with http:// or https:// and a host")
	}
	if err := secreturl.CheckHost(u.Hostname()); err != nil {
		return s, errors.New("heartbeat_url: " + err.Error())
	}
	return s, nil
}
