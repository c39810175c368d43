package words

import (
	"math"
	"strconv"
)

// Number rounds v to so many significant digits, but keeps all digits before the point. Unlike %g,
// it uses an exponent only below a billionth and from a quadrillion on.
func Number(v float64, digits int) string {
	text := strconv.FormatFloat(v, 'g', digits, 64)
	switch size := math.Abs(v); {
	case size < 1e-9 || size >= 1e15:
		return text
	case size >= math.Pow10(digits-1):
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	rounded, _ := strconv.ParseFloat(text, 64) // it was just formatted
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
