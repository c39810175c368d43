package api

import "time"

// Remote is the state of the remote engine of one signal, as this manager sees it.
type Remote struct {
	// Signal is "metrics" or "traces".
	Signal string `json:"signal"`
	// Write is missing if the signal is not forwarded, Read if it is not read back.
	Write *RemoteWrite `json:"write,omitempty"`
	Read  *RemoteRead  `json:"read,omitempty"`
}

// RemoteWrite is the state of the queue to a remote engine.
type RemoteWrite struct {
	// Items and Bytes wait in the queue, which holds up to MaxBytes.
	Items    int64 `json:"items"`
	Bytes    int64 `json:"bytes"`
	MaxBytes int64 `json:"max_bytes"`
	// BehindSince is when the oldest waiting item arrived. It is missing while the
	// queue keeps up.
	BehindSince time.Time `json:"behind_since,omitzero"`
	// Problem says why the last request failed. Refusing means that waiting will
	// not help, as with a wrong token.
	Problem  string `json:"problem,omitempty"`
	Refusing bool   `json:"refusing,omitempty"`
	// Unwritable says why the queue cannot be written, while that lasts. New data then waits in memory.
	Unwritable string `json:"unwritable,omitempty"`
	// LostAt is when items were last given up, and LostBecause is the reason.
	LostAt      time.Time `json:"lost_at,omitzero"`
	LostBecause string    `json:"lost_because,omitempty"`
}

// RemoteRead is the state of the query API of a remote engine.
type RemoteRead struct {
	// Window is how many seconds of the past the manager keeps itself.
	Window float64 `json:"window"`
	// AwaySince and Problem are set while the engine answers no queries.
	AwaySince time.Time `json:"away_since,omitzero"`
	Problem   string    `json:"problem,omitempty"`
}
