package api

// Values of NewRollout.Expect. The reasons of failed requests, such as rate_limit, are values too.
const (
	// ExpectAuthentication stands for the reasons that begin with token_ or api_key_, and role.
	ExpectAuthentication = "authentication"
	ExpectEmpty          = "empty"
	ExpectRedirects      = "redirects"
	ExpectSlow           = "slow"
	ExpectFailedCalls    = "failed_calls"
	// ExpectAnything accepts all responses. Refusals and crashes of nodes still fail the rollout.
	ExpectAnything = "anything"
)
