package activity

// This file has what only the tests of other packages call.

// Open returns an Aggregator that counts what WriteMetrics gets. If Options.Rollups is a result of
// OnStore, it is OpenOn with that store.
func Open(o Options) (*Aggregator, error) {
	if on, ok := o.Rollups.(*onStore); ok {
		return OpenOn(on.s, o)
	}
	return OpenOn(nil, o)
}
