package words

import (
	"math/bits"
	"strconv"
)

// GoodPercent returns the percentage of some requests that were not bad, with up to three decimals and without
// its sign. It is rounded down, so that a missed target never looks met. requests must not be 0.
func GoodPercent(requests, bad uint64) string {
	const perPercent = 1000

	high, low := bits.Mul64(requests-min(bad, requests), 100*perPercent)
	thousandths, _ := bits.Div64(high, low, requests)
	return strconv.FormatFloat(float64(thousandths)/perPercent, 'f', -1, 64)
}
