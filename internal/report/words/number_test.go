package words

import (
	"math"
	"testing"
)

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.5: "0.5", 12.345: "12.3", 99.96: "100", 999.6: "1000", 2000: "2000", -1234567.8: "-1234568", 0.00001234: "0.0000123",
		1e-12: "1e-12", 1.234e20: "1.23e+20", math.Inf(1): "+Inf", math.NaN(): "NaN",
	} {
		if got := Number(v, 3); got != want {
			t.Errorf("Number(%v, 3): got %s; want %s", v, got, want)
		}
	}
}
