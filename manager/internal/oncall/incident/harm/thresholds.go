package harm

// This file has the thresholds that the detector shares with those who read its findings. Unless a comment derives a
// value, it was tuned on the simulations and recordings of `make score`, so run that after changing one.

// Shares of requests.
const (
	// BaseShare is what even a healthy service fails. Places are scored against it.
	BaseShare = 0.001
	// Majority separates what mostly works from what mostly does not.
	Majority = 0.5
	// NearlyAll leaves room for a few requests that have another cause.
	NearlyAll = 0.9
	// AllShare is the lowest share that is rounded to 100 %.
	AllShare = 0.995
)

// Differences that are more than chance.
const (
	// Of two shares or rates, one is clearly higher if it is ClearRatio times the other.
	ClearRatio = 3
	// During a steady incident, its share varies by ShareNoise, and its durations by the factor DurationNoise.
	ShareNoise, DurationNoise = 0.15, 1.25
	// AlarmEvidence is the log-likelihood ratio that raises an alarm. A chart reaches it by chance
	// at most once in e^16, or nine million, of its starts.
	AlarmEvidence = 16
	// PartEvidence is the evidence that a subject needs to be part of an explanation.
	PartEvidence = AlarmEvidence / 2
)

const (
	// HalfRequest rounds an estimate to whole requests, and stands for a count of zero in a rate.
	HalfRequest = 0.5
	// BucketMiddle moves from a bound of a bucket to its middle.
	BucketMiddle = 0.5
	// Tiny keeps a divisor, or the argument of a logarithm, above zero.
	Tiny = 1e-9
)

const (
	// MaxNamed is how many endpoints, nodes or backends a sentence names. It counts more.
	MaxNamed = 3
	// MaxListed bounds the lists of an api.Incident.
	MaxListed = 20
)
