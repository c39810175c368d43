package api

import "slices"

// The values of ExampleResult.Outcome.
const (
	ExamplePassed = "passed"
	ExampleFailed = "failed"
	// ExampleUntested means that nothing contradicts the example, but not all of it could be checked.
	ExampleUntested = "untested"
)

// ExampleResult is the result of one item of an endpoint's @examples. It holds no values of
// requests or responses.
type ExampleResult struct {
	// Endpoint is as in PreviewEndpoint.
	Endpoint string `json:"endpoint"`
	// Name is the example's name, or else its number, such as "#2".
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	// Detail says why the example has failed or is untested.
	Detail string `json:"detail,omitempty"`
	// Live says that a backend has really responded.
	Live bool `json:"live,omitempty"`
	Place
}

// MergeExamples combines the results of two nodes. A failure on either counts, and else a pass.
func MergeExamples(a, b []ExampleResult) []ExampleResult {
	rank := func(r ExampleResult) int { return slices.Index([]string{ExamplePassed, ExampleFailed}, r.Outcome) }
	out := slices.Clone(a)
	for _, r := range b {
		i := slices.IndexFunc(out[:len(a)], func(have ExampleResult) bool { return have.Name == r.Name && have.Path == r.Path })
		if i < 0 {
			out = append(out, r)
		} else if rank(r) > rank(out[i]) {
			out[i] = r
		}
	}
	return out
}

// Place is where a setting stands in a configuration, or where it would belong.
type Place struct {
	// Path is a JSON pointer.
	Path string `json:"path,omitempty"`
	// Line is 0 if it is not known, as in the output of a template or a node's own file.
	Line int `json:"line,omitempty"`
}
