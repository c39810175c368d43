package words

import (
	"iter"
	"math"
	"strings"
)

// Typos counts the insertions, deletions, substitutions and transpositions that turn a into b.
func Typos(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			d[i][j] = max(i, j)
			if i == 0 || j == 0 {
				continue
			}
			d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
			if a[i-1] == b[j-1] {
				d[i][j] = d[i-1][j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(a)][len(b)]
}

// Nearest returns the known name that a person most likely meant by a text, or "" if none is near. A name
// is near if it differs in case or by a few typos, or if it begins with the text.
func Nearest(text string, known iter.Seq[string]) (nearest string) {
	const (
		maxTypos     = 3
		bytesPerTypo = 4
		// maxBytes bounds the work of Typos, which is quadratic.
		maxBytes = 256
	)
	if len(text) > maxBytes {
		return ""
	}
	text = strings.ToLower(text)
	allowed := min(max(len(text)/bytesPerTypo, 1), maxTypos)
	least := math.MaxInt
	for name := range known {
		lower := strings.ToLower(name)
		distance := max(len(lower)-len(text), len(text)-len(lower))
		if distance <= allowed {
			distance = Typos(text, lower)
		}
		isNear := distance <= allowed || len(text) >= bytesPerTypo && strings.HasPrefix(lower, text)
		isNearer := distance < least || distance == least && name < nearest
		if name != "" && isNear && isNearer {
			nearest, least = name, distance
		}
	}
	return nearest
}
