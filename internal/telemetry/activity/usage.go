package activity

import "github.com/binnacle-project/binnacle"

// StreamUsage says how near the aggregator is to its limits on streams.
type StreamUsage struct {
	// Streams is their number, and Max is Options.MaxStreams.
	Streams, Max int
	// BySender has the streams of each sender, and MaxPerSender is Options.MaxStreamsPerSender.
	BySender     map[binnacle.NodeID]int
	MaxPerSender int
}

// StreamUsage counts the streams to which these limits apply.
func (a *Aggregator) StreamUsage() StreamUsage {
	u := StreamUsage{Max: a.o.MaxStreams, MaxPerSender: a.o.MaxStreamsPerSender}
	_, u.BySender = a.db.CountStreams()
	for _, n := range u.BySender {
		u.Streams += n
	}
	return u
}
