// Package strangers tells rejections that come on top of the usual requests, as those of a bot do, from
// rejections that take their place. Incidents and rollout gates both use this test.
package strangers

import "math"

// A Sample counts the requests of one place since its rejections rose.
type Sample struct {
	// Expected is how many would usually have been admitted, and Admitted how many were.
	Expected, Admitted float64
	// Added counts the rejections beyond the usual ones.
	Added float64
	// Variation is the square of the relative error of Expected. It must be positive.
	Variation float64
}

// Displaced returns the log-likelihood ratio that the rejections took the place of admitted requests,
// against that they came on top.
func (s Sample) Displaced() float64 {
	if s.Added <= 0 || s.Expected <= 0 {
		return 0
	}
	left := max(s.Expected-s.Added, 0.05*s.Expected)
	return Likelihood(s.Admitted, left, 1/s.Variation) - Likelihood(s.Admitted, s.Expected, 1/s.Variation)
}

// Outnumbered reports whether the rejections are far more than the clients could send, and nothing
// shows a loss. Thin traffic cannot prove that it is still there.
func (s Sample) Outnumbered() bool { return s.Added > 5*max(s.Expected, 4) && s.Displaced() < 1 }

// Likelihood returns the log-likelihood of a negative binomial count, without the terms that are equal
// for all means.
func Likelihood(n, mean, shape float64) float64 {
	mean = max(mean, 1e-9)
	return n*math.Log(mean/(mean+shape)) + shape*math.Log(shape/(mean+shape))
}
