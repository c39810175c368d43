package rawjson

import "io"

// source reads a body and repeats its first error, so that a second decoder meets
// the same end as the first.
type source struct {
	body io.Reader
	err  error
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.body.Read(p)
	}
	return n, s.err
}
