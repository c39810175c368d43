//go:build slow && !race

package recordlog

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDamage overwrites places of a log and wants all other records.
func TestDamage(t *testing.T) {
	for seed := range testkit.Bulk[uint64](200, 20) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var records [][]byte
		for range 200 {
			r := make([]byte, 1+rnd.IntN(3000))
			if rnd.IntN(20) == 0 {
				r = make([]byte, 3*PageSize)
			}
			for i := range r {
				r[i] = byte(rnd.Uint32())
			}
			records = append(records, r)
		}
		log := logOf(records)
		read := func() (got [][]byte, d Damage) {
			d, err := Read(bytes.NewReader(log), plain, func(_ byte, b []byte) error {
				got = append(got, bytes.Clone(b))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			return got, d
		}
		if got, d := read(); !slices.EqualFunc(got, records, bytes.Equal) || d != (Damage{}) {
			t.Fatalf("seed %d: a whole log gives %d of %d records and %+v", seed, len(got), len(records), d)
		}
		for i, at := 0, rnd.IntN(len(log)-64); i < 64; i++ {
			log[at+i] ^= byte(1 + rnd.IntN(255))
		}
		got, d := read()
		if len(got) == len(records) || d.Places == 0 && !d.Torn {
			t.Errorf("seed %d: %d of %d records, %+v; want the damage noticed", seed, len(got), len(records), d)
		}
		next := 0
		for _, r := range got {
			i := slices.IndexFunc(records[next:], func(w []byte) bool { return bytes.Equal(w, r) })
			if i < 0 {
				t.Fatalf("seed %d: a record that nobody wrote, or out of order", seed)
			}
			next += i + 1
		}
		// 64 bytes can lie in as many records of one byte and their heads, here in few.
		if lost := len(records) - len(got); lost > 5 {
			t.Errorf("seed %d: 64 bytes cost %d records", seed, lost)
		}
	}
}
