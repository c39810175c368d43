package api

// Values of NewRollout.Expect. The reasons of failed requests, such as rate_limit, are values too.
const (
	// ExpectAuthentication stands for token_missing, token_expired, token_invalid and role.
	ExpectAuthentication = "authentication"
	ExpectEmpty          = "empty"
	ExpectRedirects      = "redirects"
	ExpectSlow           = "slow"
	ExpectFailedCalls    = "failed_calls"
	// ExpectAnything accepts all responses. Refusals and crashes of nodes still fail the rollout.
	ExpectAnything = "anything"
)
