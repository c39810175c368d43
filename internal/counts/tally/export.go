package tally

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Export is what one export of a gateway adds to the count. It has no requests that are older than
// MaxDelay, and may have none at all.
type Export struct {
	Group    binnacle.Group
	Node     binnacle.NodeID
	Revision binnacle.Revision
	// Since and Until are the times of the process's previous export and of this one.
	Since, Until time.Time
	// IsLate says that it belongs to a backlog, or makes up for lost exports. Newer ones can have overtaken it.
	IsLate bool
	// Responses has all requests by method, route, outcome and status. Calls has all calls by
	// route, backend, outcome and status. A key may repeat. A response has a backend if its
	// gateway reports where routes lead, instead of the routes of its calls.
	Responses, Calls []Timed
	// Irregular and FailedCalls are Report.Irregular and Report.Suspects.
	Irregular, FailedCalls []Count
}

// MaxDelay is how old requests may be and still open an incident.
const MaxDelay = 10 * time.Minute

// Timed is a count with its durations.
type Timed struct {
	Count
	Latency []Bucket
}

// Bucket counts the durations up to 2^((Index+1)/BucketsPerOctave) seconds.
type Bucket struct {
	Index int
	N     uint64
}

// BucketsPerOctave makes each Bucket 9 % wider than the one before.
const BucketsPerOctave = 8

// BucketOf returns the index of the Bucket that holds a positive duration.
func BucketOf(d time.Duration) int {
	return int(math.Ceil(math.Log2(d.Seconds())*BucketsPerOctave)) - 1
}

// ExportSkew is how far the times of one export's metrics may differ.
const ExportSkew = time.Second / 2
