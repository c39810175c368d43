package secreturl

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// This file says what may be shown of a server's words.

const (
	// minSecretBytes is the length from which a part of a URL counts as a secret.
	minSecretBytes = 6
	// maxQuoteBytes bounds what is shown of a response.
	maxQuoteBytes = 200
	// omitted takes the place of a word.
	omitted = "…"
)

// publicDomains are those of the chats, pagers and watchdogs whose refusals say what to correct.
var publicDomains = []string{
	"slack.com", "slack-gov.com", "discord.com", "discordapp.com", "api.telegram.org", "ntfy.sh",
	"webhook.office.com", "api.powerplatform.com", "chat.googleapis.com", "pagerduty.com",
	"hc-ping.com", "uptime.betterstack.com", "cronitor.link", "nosnch.in",
}

// publicWords are parts of the URLs of those services, and no secrets.
var publicWords = []string{
	"services", "webhooks", "workflows", "spaces", "messages", "alerts", "sendMessage", "chat_id", "message_thread_id", "Bearer",
}

// HasDomain reports whether the host of a URL is one of some domains, or lies within one.
func HasDomain(u *url.URL, domains ...string) bool {
	host := strings.ToLower(u.Hostname())
	return slices.ContainsFunc(domains, func(domain string) bool { return host == domain || strings.HasSuffix(host, "."+domain) })
}

// IsPublicService reports whether a URL is that of a known service on the internet. The response of any other
// server could tell of the manager's network.
func IsPublicService(u *url.URL) bool { return u.Scheme == "https" && HasDomain(u, publicDomains...) }

// Quote returns a server's words as one short line, or "" if nothing is left. It leaves out markup, and each word
// that has a path, a part of the URL, a credential or the further secret key.
func Quote(text string, req *http.Request, key string) string {
	secrets := secretsOf(req, key)
	words := strings.Fields(text)
	for i, word := range words {
		decoded, _ := url.PathUnescape(word) // A word that is no escaped text is searched as it is.
		if strings.ContainsAny(word, "</") || hasAny(word+" "+decoded, secrets) {
			words[i] = omitted
		}
	}
	words = slices.CompactFunc(words, func(a, b string) bool { return a == omitted && b == omitted })
	if slices.Equal(words, []string{omitted}) {
		return ""
	}
	return binnacle.Line(redact.Masker{}.Line(strings.Join(words, " "), maxQuoteBytes))
}

func secretsOf(req *http.Request, key string) []string {
	u := req.URL
	sent := []string{u.User.String(), u.Path, u.RequestURI(), req.Header.Get("Authorization"), key}
	for _, values := range u.Query() {
		sent = append(sent, values...)
	}
	if password, hasPassword := u.User.Password(); hasPassword {
		sent = append(sent, password, base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password)))
	}
	isSeparator := func(r rune) bool { return strings.ContainsRune(" /?&=:%", r) }
	return slices.DeleteFunc(strings.FieldsFunc(strings.Join(sent, " "), isSeparator), func(part string) bool {
		return len(part) < minSecretBytes || slices.Contains(publicWords, part)
	})
}

func hasAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
