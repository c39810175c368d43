// Package useragent tells the program, the version and the platform of a client from its User-Agent header.
// The search for requests selects and groups by them, and an incident names those that its requests share.
//
// Clients choose that header. So only its beginning is read, and each result is short and has only letters,
// digits and a few signs. A platform comes from a fixed list.
package useragent

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const (
	// Unknown is the name of the program if a user agent is missing or malformed.
	Unknown = "unknown"
	// NoPlatform names the clients whose user agents tell no platform.
	NoPlatform = "no-platform"

	// maxRead is the number of bytes that are read of a user agent. Those of browsers have about 150.
	maxRead = 512
)

// A Program is what a user agent tells of a client. Version and Platform can be empty.
type Program struct{ Name, Version, Platform string }

// Parse returns the program of any text.
func Parse(userAgent string) Program {
	userAgent = userAgent[:min(len(userAgent), maxRead)]
	own := ownProduct(productsOf(userAgent))
	return Program{Name: cmp.Or(own.name, Unknown), Version: own.version, Platform: platformOf(userAgent, own.name)}
}

// String returns a text such as "Parcel/5.1 (Android)".
func (p Program) String() string {
	text := p.Name
	if p.Version != "" {
		text += "/" + p.Version
	}
	if p.Platform != "" {
		text += " (" + p.Platform + ")"
	}
	return text
}

// WithoutVersion returns p for all its versions.
func (p Program) WithoutVersion() Program { return Program{Name: p.Name, Platform: p.Platform} }

// Names returns all names that select p, in the order in which people prefer them if they select the same requests.
func (p Program) Names() []string {
	names := []string{Program{Name: p.Name, Version: p.Version}.String(), p.Name}
	if p.Platform != "" {
		names = append(names, p.WithoutVersion().String(), p.String(), p.Platform)
	}
	return slices.Compact(names)
}

// Is reports whether a result of NameOf selects p, whatever its case.
func (p Program) Is(name string) bool {
	isName := func(own string) bool { return strings.EqualFold(own, name) }
	return slices.ContainsFunc(p.Names(), isName) || p.Platform == "" && isName(NoPlatform)
}

// NameOf returns the name that somebody means by a text, which can also be a whole user agent.
func NameOf(text string) (string, error) {
	text = strings.TrimSpace(text)
	if isName(text) {
		return text, nil
	}
	p := Parse(text)
	if p.Name == Unknown && !strings.HasPrefix(text, Unknown) {
		return "", fmt.Errorf(`program %.60q: want a name such as Parcel, Parcel/5.1, Android or "Parcel/5.1 (Android)"`, text)
	}
	return p.String(), nil
}

// NamesPlatform reports whether one of the Names of a program is or has a platform.
func NamesPlatform(name string) bool {
	isSystem := func(p platform) bool { return p.name == name && !p.isLibrary }
	return strings.HasSuffix(name, ")") || slices.ContainsFunc(platforms, isSystem)
}

// A platform is known by one of some words.
type platform struct {
	name      string
	words     []string
	isLibrary bool
}

// platforms is in the order of precedence: Android also says Linux. A library stands in for a system that is not
// told. It does not prove one, because servers use okhttp too, and CFNetwork runs on iOS and on macOS.
var platforms = []platform{
	{name: "Android", words: []string{"android", "dalvik"}},
	{name: "iOS", words: []string{"ios", "ipados", "iphone", "ipad", "ipod"}},
	{name: "Windows", words: []string{"windows"}},
	{name: "ChromeOS", words: []string{"cros", "chromeos"}},
	{name: "macOS", words: []string{"macos", "macintosh"}},
	{name: "Linux", words: []string{"linux"}},
	{name: "okhttp", words: []string{"okhttp"}, isLibrary: true},
	{name: "CFNetwork", words: []string{"cfnetwork"}, isLibrary: true},
}

func platformOf(userAgent, program string) string {
	words := strings.FieldsFunc(strings.ToLower(userAgent), func(r rune) bool { return r < 'a' || r > 'z' })
	isTold := func(word string) bool { return slices.Contains(words, word) }
	for _, p := range platforms {
		if p.name != program && slices.ContainsFunc(p.words, isTold) {
			return p.name
		}
	}
	return ""
}
