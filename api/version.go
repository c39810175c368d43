package api

import (
	"cmp"
	"strconv"
)

// NoVersion is the version of an object that does not exist. Such an object has no field version.
const NoVersion = "none"

// IfMatch returns a client whose changes fail with status 412 unless their object still has a version. An empty one
// stands for NoVersion.
func (c *Client) IfMatch(version string) *Client {
	conditional := *c
	conditional.ifMatch = strconv.QuoteToASCII(cmp.Or(version, NoVersion))
	return &conditional
}
