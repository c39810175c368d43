package harm

// A Width says how far harm reaches.
type Width struct {
	Reach     float64 `json:"reach"`
	Share     float64 `json:"share"`
	Endpoints int     `json:"endpoints"`
	// Places counts the nodes or consumers, if the harm is confined to some.
	Places int `json:"places,omitempty"`
}

// Width returns how far the findings reach.
func (c Cluster) Width() Width {
	d := c.Deciding()
	return Width{c.Reach(), d.Share(), len(d.Endpoints()), len(d.Nodes()) + len(Places(d, func(s Subject) string { return s.Consumer }))}
}

// Dwarfs reports whether harm is much wider than before. More traffic at the same place does not make it so.
func (w Width) Dwarfs(o Width) bool {
	const muchWider = 2.5

	return o.Reach > 0 && w.Reach >= muchWider*o.Reach && (w.Endpoints > o.Endpoints || w.Share >= 2*o.Share || w.Places != o.Places)
}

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
