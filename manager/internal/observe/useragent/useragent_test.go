package useragent

import (
	"regexp"
	"strings"
	"testing"
)

const (
	webKit = "AppleWebKit/537.36 (KHTML, like Gecko) "
	iPhone = "Mozilla/5.0 (iPhone; CPU iPhone OS 17_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) "
	pixel  = "Mozilla/5.0 (Linux; Android 14; Pixel 8) " + webKit
	pc     = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) " + webKit + "Chrome/120.0.0.0 Safari/537.36"
)

var programs = []struct{ userAgent, want string }{
	{"Parcel/5.1 (Android 14)", "Parcel/5.1 (Android)"},
	{"Parcel/5.1 (iPhone; iOS 17.1; Scale/3.00)", "Parcel/5.1 (iOS)"},
	{"Parcel/5.1 (com.example.parcel; build:510; iOS 17.1.0) Alamofire/5.8.1", "Parcel/5.1 (iOS)"},
	{"Parcel/5.1 (Pixel 8) okhttp/4.12.0", "Parcel/5.1 (okhttp)"},
	{"okhttp/4.12.0 Parcel/5.1", "Parcel/5.1 (okhttp)"},
	{"Parcel okhttp/4.12.0", "Parcel (okhttp)"},
	{"okhttp/4.12.0", "okhttp/4.12.0"},
	{"Parcel%20Tracker/510 CFNetwork/1490.0.4 Darwin/23.2.0", "Parcel-Tracker/510 (CFNetwork)"},
	{"Parcel Tracker/5.1 (Android 14)", "Parcel-Tracker/5.1 (Android)"},
	{"Parcel 5.1 (Android 14)", "Parcel/5.1 (Android)"},
	{"shop-android/7.1", "shop-android/7.1 (Android)"},
	{"Dalvik/2.1.0 (Linux; U; Android 14; Pixel 8 Build/UQ1A.240105.004)", "Dalvik/2.1.0 (Android)"},
	{pc, "Chrome/120 (Windows)"},
	{pc + " Edg/120.0.2210.91", "Edge/120 (Windows)"},
	{pixel + "Chrome/120.0.6099.144 Mobile Safari/537.36", "Chrome/120 (Android)"},
	{pixel + "SamsungBrowser/23.0 Chrome/115.0.0.0 Mobile Safari/537.36", "SamsungBrowser/23 (Android)"},
	{pixel + "Version/4.0 Chrome/120.0.6099.144 Mobile Safari/537.36 Parcel/5.1", "Parcel/5.1 (Android)"},
	{iPhone + "Version/17.1 Mobile/15E148 Safari/604.1", "Safari/17 (iOS)"},
	{iPhone + "CriOS/120.0.6099.119 Mobile/15E148 Safari/604.1", "Chrome/120 (iOS)"},
	{"Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:121.0) Gecko/20100101 Firefox/121.0", "Firefox/121 (macOS)"},
	{"Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)", "Googlebot/2.1"},
	{"Mozilla/5.0", "Mozilla/5.0"},
	{"axios/1.7", "axios/1.7"},
	{"Apache-HttpClient/4.5.14 (Java/17.0.9)", "Apache-HttpClient/4.5.14"},
	{"warehouse", "warehouse"},
	{"", Unknown},
	{"<!channel> <b>/1", Unknown},
	{"=cmd|'/c calc'!A1", Unknown},
	{"Shop/\x1b[31m", "Shop"},
	{strings.Repeat("a", 1<<20) + "/1", Unknown},
	{strings.Repeat(" ", maxRead) + "Parcel/5.1", Unknown},
}

func TestParse(t *testing.T) {
	for _, c := range programs {
		if got := Parse(c.userAgent).String(); got != c.want {
			t.Errorf("Parse(%.200q): got %q; want %q", c.userAgent, got, c.want)
		}
	}
}

func TestANameSelectsItsPrograms(t *testing.T) {
	p := Parse("Parcel/5.1 (Android 14)")
	for text, want := range map[string]bool{
		"Parcel": true, "parcel/5.1": true, "android": true, "Parcel (Android)": true, "Parcel/5.1 (Android 13)": true,
		"Parc": false, "Parcel/5": false, "Parcel/5.10": false, "iOS": false, "Parcel (iOS)": false, Unknown: false, NoPlatform: false,
	} {
		name, err := NameOf(text)
		if err != nil || p.Is(name) != want {
			t.Errorf("%q: got the name %q, %v; want it to select %v: %t", text, name, err, p, want)
		}
	}
	if name, err := NameOf("<b>"); err == nil {
		t.Errorf("got the name %q for markup; want an error", name)
	}
}

func FuzzParse(f *testing.F) {
	plain := regexp.MustCompile(`^[A-Za-z0-9][\w.+%-]{0,39}(/[\w.+%-]{1,24})?( \([A-Za-z]{3,9}\))?$`)
	for _, c := range programs {
		f.Add(c.userAgent[:min(len(c.userAgent), 2*maxRead)])
	}
	f.Fuzz(func(t *testing.T, userAgent string) {
		p := Parse(userAgent)
		for _, text := range p.Names() {
			name, err := NameOf(text)
			if !plain.MatchString(text) || err != nil || !p.Is(name) {
				t.Errorf("%q has the name %q, which is read as %q, %v; want a plain text that selects it", userAgent, text, name, err)
			}
		}
	})
}
