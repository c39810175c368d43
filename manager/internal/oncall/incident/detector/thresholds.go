package detector

// This file has the thresholds that several tests share. The others stand in the function that uses them.
//
// A comment says what a threshold is for. Unless it also derives the value, that value was tuned on the
// simulations and recordings of `make score`, so run that after changing one.

// Shares of requests.
const (
	// From outageShare on, a place is down. It is well below 1, because the first report of an outage
	// also has requests from before it.
	outageShare = 0.8
	// Below failingShare, a node may only have its usual failures.
	failingShare = 0.2
	// A subject with wholeGroupShare of its group's rate stands for the group.
	wholeGroupShare = 0.85
)

// Differences that are more than chance.
const (
	// A count seldom exceeds its mean by noiseDeviations standard deviations: about once in 700 times.
	noiseDeviations = 3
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
)

const (
	// maxAttempts is how often a usual client sends a request that fails.
	maxAttempts = 3
	daysPerWeek = 7
)
