package spelling

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"
)

// SameHeader reports whether a backend may read two names as one header. CGI and its successors
// replace hyphens by underscores, and some of them all other punctuation too.
func SameHeader(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if foldHeader(rune(a[i])) != foldHeader(rune(b[i])) {
			return false
		}
	}
	return true
}

func foldHeader(r rune) rune {
	if unicode.IsLetter(r) || unicode.IsDigit(r) {
		return unicode.ToLower(r)
	}
	return '-'
}

// RemoveHeaders deletes the headers that a backend may read as one of names.
func RemoveHeaders(h http.Header, names ...string) {
	if len(names) == 0 {
		return
	}
	maps.DeleteFunc(h, func(have string, _ []string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return SameHeader(name, have) })
	})
}

// SameQueryName reports whether a backend may let the value of one name in a query replace that of
// the other. Backends ignore case, take user.id or userId for user_id, and read id[] or id[$ne] as a
// part of id. Two parts of one object, such as filter[owner] and filter[state], are different names.
func SameQueryName(a, b string) bool {
	a, b = foldQueryName(a), foldQueryName(b)
	for {
		restOfA, restOfB := strings.TrimLeftFunc(a, separatesWords), strings.TrimLeftFunc(b, separatesWords)
		switch {
		case restOfA == "" && restOfB == "":
			return true
		case restOfA == "":
			return beginsPart(b)
		case restOfB == "":
			return beginsPart(a)
		case restOfA[0] != restOfB[0]:
			return false
		}
		a, b = restOfA[1:], restOfB[1:]
	}
}

// EqualQueryName reports whether two names in a query are spellings of one name, such as user_id and
// userId. Unlike SameQueryName, it tells a part such as id[$ne] from its whole.
func EqualQueryName(a, b string) bool {
	letters := func(name string) string {
		return strings.Join(strings.FieldsFunc(foldQueryName(name), separatesWords), "")
	}
	return letters(a) == letters(b)
}

// foldQueryName also ends a name where a C string would end.
func foldQueryName(name string) string {
	name, _, _ = strings.Cut(fold(name), "\x00")
	return name
}

func separatesWords(r rune) bool { return r <= ' ' || strings.ContainsRune("_-.[]", r) }

// beginsPart reports whether the rest of a name selects a part of what precedes it.
func beginsPart(rest string) bool { return strings.IndexByte(".[]", rest[0]) >= 0 }
