package incident

// This file has the thresholds that several tests share. The others stand in the function that uses them.
//
// A comment says what a threshold is for. Unless it also derives the value, that value was tuned on the
// simulations and recordings of `make score`, so run that after changing one.

// Shares of requests.
const (
	// baseShare is what even a healthy service fails. Places are scored against it.
	baseShare = 0.001
	// majority separates what mostly works from what mostly does not.
	majority = 0.5
	// From outageShare on, a place is down. It is well below 1, because the first report of an outage
	// also has requests from before it.
	outageShare = 0.8
	// A subject with wholeGroupShare of its group's rate stands for the group.
	wholeGroupShare = 0.85
	// nearlyAll leaves room for a few requests that have another cause.
	nearlyAll = 0.9
	// allShare is the lowest share that is rounded to 100 %.
	allShare = 0.995
)

// Differences that are more than chance.
const (
	// Of two shares or rates, one is clearly higher if it is clearRatio times the other.
	clearRatio = 3
	// A count seldom exceeds its mean by noiseDeviations standard deviations: about once in 700 times.
	noiseDeviations = 3
	// During a steady incident, its share varies by shareNoise, and its durations by the factor durationNoise.
	shareNoise, durationNoise = 0.15, 1.25
	// A rate above burstFactor times its level is a burst, and is not expected to last.
	burstFactor = 1.25
	// From fallEvidence on, a low rate may be the start of an incident, and is not learned.
	fallEvidence = 4
	// The time between two random requests exceeds longGap times its mean in 2 % of the cases.
	longGap = 4
	// If new rejections make up for one of replacedParts of the missing requests, those were rejected and not lost.
	replacedParts = 3
	// minSlowdown is how many seconds a request must take beyond the median before a client would notice.
	minSlowdown = 0.1
)

// Amounts of history.
const (
	// With fewer than youngBlocks, a subject has not shown how its shares vary.
	youngBlocks = 10
	// establishedRequests are enough to know a share of 1 % to about half of its size.
	establishedRequests = 500
	// keptPerOpen is how many incidents are kept for each that may be open, because ended ones can reopen.
	keptPerOpen = 4
)

const (
	// maxAttempts is how often a usual client sends a request that fails.
	maxAttempts = 3
	// halfRequest rounds an estimate to whole requests, and stands for a count of zero in a rate.
	halfRequest = 0.5
	// bucketMiddle moves from a bound of a bucket to its middle.
	bucketMiddle = 0.5
	// tiny keeps a divisor, or the argument of a logarithm, above zero.
	tiny        = 1e-9
	daysPerWeek = 7
)
