package reply

import "regexp"

// reasons has the refusals that are recognized. The first that matches counts.
var reasons = []struct {
	words  *regexp.Regexp
	reason string
}{
	{anyOf(`channel_is_archived|thread is archived`), "the channel is archived"},
	{anyOf(`channel_not_found|chat not found|unknown channel`), "the channel or the chat does not exist"},
	{anyOf(`no_service|no_team|team_disabled|no_active_hooks|unknown webhook|WorkflowTriggerIsNotEnabled`), "the webhook was removed or turned off"},
	{anyOf(`bot was (kicked|blocked)|bot is not a member`), "the bot was removed from the chat"},
	{anyOf(`invalid routing key|routing_key`), "the integration key is wrong"},
	{anyOf(`invalid_token|not_authed|invalid_auth|invalid webhook token|API key not valid|unauthorized`), "the token or the login is missing or wrong"},
	{anyOf(`action_prohibited|posting_to_general_channel_denied|not enough rights`), "the webhook may not post there"},
	{anyOf(`daily \w+ quota`), "the quota of the day is used up"},
	{anyOf(`too many requests|rate.?limit|HTTP error 429|throttl|resource.{0,10}exhausted`), "it gets too many messages"},
	{anyOf(`invalid_payload|no_text|unknown name|empty message|text is required`), "it does not read this format"},
	{anyOf(`^OK \(not found\)|monitor not found`), "the watchdog does not know this check"},
}

func anyOf(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

// reasonOf returns a sentence that has none of a server's words, or "".
func reasonOf(words string) string {
	for _, known := range reasons {
		if known.words.MatchString(words) {
			return known.reason
		}
	}
	return ""
}
