// Command json compares JSON libraries on the gateway's job: decode an answer,
// apply an allow list and encode the result. It prints the CPU time of each against
// encoding/json, and which documents it answers with other bytes. It is a module
// of its own, so that the libraries are not dependencies of the product.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/bytedance/sonic"
	jsonv2 "github.com/go-json-experiment/json/v1"
	goccy "github.com/goccy/go-json"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/bench/internal/sample"
	"github.com/binnacle-project/binnacle/gateway/engine/rawjson"
)

// Each library takes so many turns, and reads so many bytes in each.
const rounds, turnBytes = 7, 3 << 20

var (
	backend   = &config.Backend{AllowList: sample.Allow, Decoder: encoding.JSONDecoder}
	formatter = proxy.NewEntityFormatter(backend)
)

type library struct {
	name   string
	decode encoding.Decoder
	write  func(io.Writer, any) error
}

// libraries are each set to be as close to the first as they can.
var libraries = []library{
	{"encoding/json", encoding.JSONDecoder, writing(json.Marshal)},
	{"json/v2 with the v1 API", decoding(jsonv2.NewDecoder), writing(jsonv2.Marshal)},
	{"goccy/go-json", decoding(goccy.NewDecoder), writing(goccy.Marshal)},
	{"bytedance/sonic", decoding(sonic.ConfigStd.NewDecoder), writing(sonic.ConfigStd.Marshal)},
	{"fast path, on jsontext", rawjson.NewDecoder(backend), rawjson.Write},
}

// hardValues are where libraries tend to disagree.
var hardValues = map[string]string{
	"numbers":            `[1.0, -0, 1E+2, 1e999]`,
	"escapes":            `"\b\f\/\u00e9\u2028<"`,
	"duplicate keys":     `{"a": 1, "\u0061": 2}`,
	"key order":          `{"a": 1, "a!": 2, "<": 3, "A": 4}`,
	"invalid UTF-8":      "\"\xff\xe2\x80\"",
	"lone surrogates":    `"\ud800\u0041"`,
	"control characters": "\"\x01\"",
	"leading zeros":      `01`,
	"depth":              strings.Repeat("[", 5000) + strings.Repeat("]", 5000),
}

type decoder interface {
	UseNumber()
	Decode(any) error
}

func decoding[D decoder](newDecoder func(io.Reader) D) encoding.Decoder {
	return func(r io.Reader, v *map[string]any) error {
		d := newDecoder(r)
		d.UseNumber()
		return d.Decode(v)
	}
}

func writing(marshal func(any) ([]byte, error)) func(io.Writer, any) error {
	return func(w io.Writer, v any) error {
		b, err := marshal(v)
		if err == nil {
			_, err = w.Write(b)
		}
		return err
	}
}

func (l library) answer(w io.Writer, doc string) error {
	var r proxy.Response
	if err := l.decode(strings.NewReader(doc), &r.Data); err != nil {
		return err
	}
	return l.write(w, formatter.Format(r).Data)
}

// differences names the hard values that l treats unlike encoding/json. The words of
// errors do not count.
func (l library) differences() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(hardValues)) {
		var got, want bytes.Buffer
		doc := `{"items": ` + hardValues[name] + `}`
		if (l.answer(&got, doc) == nil) != (libraries[0].answer(&want, doc) == nil) || got.String() != want.String() {
			names = append(names, name)
		}
	}
	return names
}

// turn returns the CPU time of one turn, with its garbage collections.
func (l library) turn(doc string) float64 {
	before := cpuTime()
	for range turnBytes / len(doc) {
		if err := l.answer(io.Discard, doc); err != nil {
			log.Fatalf("%s: %v", l.name, err)
		}
	}
	return cpuTime() - before
}

func cpuTime() float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		log.Fatal(err)
	}
	return float64(u.Utime.Nano() + u.Stime.Nano())
}

func main() {
	debug.SetGCPercent(400) // as gateways run
	fmt.Printf("CPU time against encoding/json on %s: median (lowest to highest of %d rounds)\n\n", runtime.GOARCH, rounds)
	fmt.Println("| Library | 4 KB | 100 KB | Differs in |\n|---|---|---|---|")
	for _, l := range libraries[1:] {
		differences := l.differences() // also warms it up
		fmt.Printf("| %s |", l.name)
		for _, doc := range []string{sample.Page(4000), sample.Page(100_000)} {
			ratios := make([]float64, rounds)
			for i := range ratios {
				ratios[i] = l.turn(doc) / libraries[0].turn(doc)
			}
			slices.Sort(ratios)
			fmt.Printf(" %.2f (%.2f to %.2f) |", ratios[rounds/2], ratios[0], ratios[rounds-1])
		}
		fmt.Printf(" %s |\n", strings.Join(differences, ", "))
	}
}
