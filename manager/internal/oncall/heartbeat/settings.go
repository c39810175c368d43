package heartbeat

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

// Settings name the watchdog. The files are read for each call.
type Settings struct {
	// URL is called with each heartbeat. URLFile holds it instead.
	URL, URLFile string
	// TokenFile holds a bearer token. It may be empty.
	TokenFile string
}

// A Stored is a watchdog that was entered through the API. Its URL is empty if there is none.
type Stored struct {
	URL   string `json:"url,omitempty"`
	Token string `json:"token,omitempty"`
}

// IsSet reports whether there is a watchdog.
func (s Settings) IsSet() bool { return s.URL != "" || s.URLFile != "" }

// Host returns the host of the watchdog's URL, or "" if there is none or it cannot be read.
func (s Settings) Host() string {
	u, err := s.address()
	if err != nil {
		return ""
	}
	return u.Host
}

// Validate names the flag at fault. Its errors hold no URL.
func (s Settings) Validate() error {
	switch {
	case s.URL != "" && s.URLFile != "":
		return errors.New("--alert-heartbeat-url and --alert-heartbeat-url-file cannot be combined: use one of them")
	case !s.IsSet() && s.TokenFile != "":
		return errors.New("--alert-heartbeat-token-file needs --alert-heartbeat-url or --alert-heartbeat-url-file")
	case !s.IsSet():
		return nil
	}
	_, urlErr := s.address()
	_, tokenErr := s.token()
	return errors.Join(urlErr, tokenErr)
}

func (s Settings) address() (u *url.URL, err error) {
	flag, text := "--alert-heartbeat-url", s.URL
	if s.URLFile != "" {
		flag = "--alert-heartbeat-url-file"
		text, err = secretfile.Word(s.URLFile)
	}
	if err == nil {
		u, err = secreturl.Parse(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return u, nil
}

// token returns "" if there is none.
func (s Settings) token() (string, error) {
	if s.TokenFile == "" {
		return "", nil
	}
	token, err := secretfile.Word(s.TokenFile)
	if err != nil {
		return "", fmt.Errorf("--alert-heartbeat-token-file: %w", err)
	}
	return token, nil
}
