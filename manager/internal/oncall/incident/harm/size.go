package harm

// A Size says how much an incident affects.
type Size struct {
	Endpoints int     `json:"endpoints,omitempty"`
	Share     float64 `json:"share,omitempty"`
	// Reach is the part of its group's requests.
	Reach float64 `json:"reach,omitempty"`
	// Seconds is how long slow requests take.
	Seconds float64 `json:"seconds,omitempty"`
}

// Exceeds reports whether s is larger than o by more than chance would make it.
func (s Size) Exceeds(o Size) bool {
	// Thin endpoints show their harm one by one, so their number must grow by one such part.
	const endpointParts = 4

	isWider := s.Endpoints > o.Endpoints+o.Endpoints/endpointParts
	harmsMore := s.Share > o.Share+ShareNoise || (s.Share >= AllShare && o.Share < AllShare)
	return isWider || harmsMore || s.Seconds > DurationNoise*o.Seconds
}
