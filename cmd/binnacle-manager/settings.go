package main

import (
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

const redacted = "REDACTED"

// publicArguments are the arguments of flags, as their help names them, that hold no secret.
// Any other text is redacted, so that a new flag reveals nothing by default.
var publicArguments = []string{
	"ADDR", "CONDITION", "DIALECT", "DIR", "DOMAIN", "FILE", "[FORMAT=]FILE", "FORM", "FORMAT", "HOST", "HOST[:PORT]", "ID", "LEVEL", "MARK", "MODE",
	"NAME", "NETWORK", "PREFIX", "RECEIVER=GROUPS", "RECEIVER=SEVERITY", "ROLE", "RULES", "SCOPE", "SIGNALS",
}

// publicFlags returns the values of flags without secrets, for GET /v1/settings.
func publicFlags(flags *pflag.FlagSet) map[string]string {
	all := map[string]string{}
	flags.VisitAll(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = slices.Clone(list.GetSlice())
		}
		argument, _ := pflag.UnquoteUsage(f)
		for i, v := range values {
			switch {
			case v == "" || !strings.HasPrefix(f.Value.Type(), "string"):
			case strings.Contains(argument, "URL"):
				values[i] = originOf(v)
			case !slices.Contains(publicArguments, argument):
				values[i] = redacted
			}
		}
		all[f.Name] = strings.Join(values, ", ")
	})
	delete(all, "help")
	return all
}

// originOf returns the scheme and host of a URL. Any other part may be a credential.
func originOf(text string) string {
	u, err := url.Parse(strings.TrimPrefix(text, formatOf(text)))
	if err != nil || u.Host == "" || u.User == nil && strings.Contains(text, "@") { // a password with a slash looks like a host
		return redacted
	}
	origin := formatOf(text) + u.Scheme + "://" + u.Host
	if origin != strings.TrimSuffix(text, "/") {
		origin += "/" + redacted
	}
	return origin
}

// formatOf returns the "FORMAT=" before the URL of a webhook, or "".
func formatOf(text string) string {
	for _, format := range []string{"slack=", "teams=", "discord=", "telegram=", "googlechat=", "ntfy=", "json="} {
		if strings.HasPrefix(text, format) {
			return format
		}
	}
	return ""
}
