package configfile

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestSettingsKeepTheirDigits(t *testing.T) {
	for text, want := range map[string]string{
		`{{.s.n}} {{.s.long}} {{.s.small}} {{.s.none}}`:                       "20240017 1234567890123456789 0.00001 <no value>",
		`{{range .s.list}}{{if .}}{{.}}{{end}}{{end}} {{join "," .s.list}}`:   "20240017 20240017",
		`{{define "a"}}{{$n := .}}{{$n}}{{end}}{{template "a" .s.n}}`:         "20240017",
		`{{quote .s.n}} {{toString .s.n}} {{print .s.n}} {{marshal .s.long}}`: `"20240017" 20240017 20240017 1234567890123456789`,
		`{{printf "%v %.0f %.1f %.0f" .s.n .s.n .s.n .s.long}}`:               "20240017 20240017 20240017.0 1234567890123456789",
		`{{gt .s.n 1.5}} {{add .s.n 1}} {{int64 .s.long}}`:                    "true 20240018 1234567890123456789",
	} {
		got, fault := RenderSources(api.Sources{Main: "main", Files: map[string]string{
			"main": text, api.SettingsFolder + "s.json": `{"n": 20240017, "long": 1234567890123456789, "small": 0.00001, "list": [20240017]}`,
		}})
		if fault != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", text, got, fault, want)
		}
	}
}
