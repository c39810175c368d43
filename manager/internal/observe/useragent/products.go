package useragent

import (
	"cmp"
	"slices"
	"strings"
)

// This file finds the products in a user agent, and among them the client's own.
//
// Source: RFC 9110, section 10.1.5.

const (
	maxName, maxVersion = 40, 24
	// maxNameWords bounds the words of a name such as "Parcel Tracker", which the RFC does not allow.
	maxNameWords = 3
)

// A product is a part of a user agent, such as Shop/5.2. Its version can be empty.
type product struct{ name, version string }

// productsOf returns the well-formed products of a user agent.
func productsOf(userAgent string) (all []product) {
	add := func(name, version string) {
		name = strings.ReplaceAll(name, "%20", "-")
		version = strings.TrimRight(version, ",;")
		if !isToken(version, maxVersion) {
			version = ""
		}
		if isName(name) {
			all = append(all, product{name, version})
		}
	}
	addVersioned := func(words []string) {
		for _, word := range words {
			if name, version, ok := strings.Cut(word, "/"); ok {
				add(name, version)
			}
		}
	}
	head, rest, _ := strings.Cut(userAgent, "(")
	name, version, others := firstProduct(strings.Fields(head))
	add(name, version)
	addVersioned(others)
	for rest != "" {
		comment, after, _ := strings.Cut(rest, ")")
		// A crawler poses as a browser, and has its own name in a comment.
		if _, crawler, ok := strings.Cut(comment, "compatible;"); ok {
			crawler, _, _ = strings.Cut(crawler, ";")
			addVersioned(strings.Fields(crawler))
		}
		head, rest, _ = strings.Cut(after, "(")
		addVersioned(strings.Fields(head))
	}
	return all
}

// firstProduct reads the first words of a user agent. It also takes "Parcel Tracker/5.1" and "Parcel 5.1".
func firstProduct(words []string) (name, version string, others []string) {
	var parts []string
	for i, word := range words {
		if i > 0 && isVersion(word) {
			return strings.Join(parts, "-"), word, words[i+1:]
		}
		part, version, hasVersion := strings.Cut(word, "/")
		if i == maxNameWords || i > 0 && isCommon(part) {
			return strings.Join(parts, "-"), "", words[i:]
		}
		parts = append(parts, part)
		if hasVersion {
			return strings.Join(parts, "-"), version, words[i+1:]
		}
	}
	return strings.Join(parts, "-"), "", nil
}

func isVersion(word string) bool {
	word = strings.TrimPrefix(word, "v")
	return word != "" && word[0] >= '0' && word[0] <= '9'
}

func isName(text string) bool { return isToken(text, maxName) }

// isToken reports whether a text begins with a letter or a digit, and has no sign that a shell, a spreadsheet or HTML would act on.
func isToken(text string, maxLength int) bool {
	const signs = "_.+-%"

	isForeign := func(r rune) bool {
		isAlphanumeric := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		return !isAlphanumeric && !strings.ContainsRune(signs, r)
	}
	return text != "" && len(text) <= maxLength && !strings.ContainsAny(text[:1], signs) && !strings.ContainsFunc(text, isForeign)
}

// A browser is known by one of some products.
type browser struct {
	name     string
	products []string
}

// browsers is in the order of precedence: Edge also says Chrome, and Chrome also says Safari.
var browsers = []browser{
	{"Edge", []string{"Edg", "EdgA", "EdgiOS", "Edge"}},
	{"Opera", []string{"OPR", "Opera"}},
	{"SamsungBrowser", []string{"SamsungBrowser"}},
	{"Firefox", []string{"Firefox", "FxiOS"}},
	{"Chrome", []string{"Chrome", "CriOS", "Chromium"}},
	{"Safari", []string{"Version", "Safari"}},
}

// foundations are the products that many programs name beside their own.
var foundations = []string{"Mozilla", "AppleWebKit", "Gecko", "Mobile", "Dalvik", "okhttp", "CFNetwork", "Darwin"}

func isCommon(name string) bool {
	isBrowser := func(b browser) bool { return slices.Contains(b.products, name) }
	return slices.Contains(foundations, name) || slices.ContainsFunc(browsers, isBrowser)
}

// ownProduct returns the first product that is not common, as that of an app around a web view. Without one, it
// returns the browser with its major version, or else the first product.
func ownProduct(all []product) product {
	if i := slices.IndexFunc(all, func(p product) bool { return !isCommon(p.name) }); i >= 0 {
		return all[i]
	}
	for _, b := range browsers {
		if i := slices.IndexFunc(all, func(p product) bool { return slices.Contains(b.products, p.name) }); i >= 0 {
			major, _, _ := strings.Cut(all[i].version, ".")
			return product{b.name, major}
		}
	}
	return cmp.Or(all...)
}
