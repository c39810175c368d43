// Package trying is what `binnacle try` and `binnacle-gateway try` share: the flags that describe
// a request, the output, and saving an example.
package trying

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Help is the part of the help that both commands have.
const Help = `It shows the endpoint, each check, each backend call with its response, and what the client would get.
Every header, parameter and field that was dropped names the setting that dropped it.
Notes name the settings that did nothing.

A write is shown and not sent, unless you pass --send-writes. The request is not counted as traffic,
and passes no rate limit, quota, circuit breaker or cache. The path, headers and body may hold references,
such as ${env:TOKEN}; put them in single quotes. The exit code is 0 whatever the status of the response.`

// Flags describe a request as curl's do.
type Flags struct {
	headers    []string
	data       []string
	sendWrites bool
	// Save asks for an example, and name names it.
	Save bool
	name string
}

// AddFlags declares the flags.
func AddFlags(cmd *cobra.Command) *Flags {
	f := &Flags{}
	set := cmd.Flags()
	set.StringArrayVarP(&f.headers, "header", "H", nil, "a header of the request as `'NAME: VALUE'`; repeatable")
	set.StringArrayVarP(&f.data, "data", "d", nil, "the `BODY` of the request; @FILE reads a file, and @- standard input")
	set.BoolVar(&f.sendWrites, "send-writes", false, "really send the calls that may change something")
	set.BoolVar(&f.Save, "save", false, "add the request to the endpoint's @examples in the file, with this result as what is expected")
	set.StringVar(&f.name, "name", "", "the name of the example that --save adds")
	return f
}

// Request returns the request for the arguments METHOD PATH, or PATH alone. An error is one of usage.
func (f *Flags) Request(args []string, stdin io.Reader) (r api.TryRequest, err error) {
	r = api.TryRequest{Method: "GET", Headers: map[string][]string{}, SendWrites: f.sendWrites}
	switch {
	case len(args) == 2:
		r.Method, r.Path = strings.ToUpper(args[0]), args[1]
	case len(args) != 1 || !strings.Contains(args[0], "/"):
		return r, errors.New("want a method and a path, such as GET /users/42")
	case len(f.data) > 0:
		r.Method, r.Path = "POST", args[0]
	default:
		r.Path = args[0]
	}
	for _, header := range f.headers {
		name, value, ok := strings.Cut(header, ":")
		if !ok {
			return r, errors.New("-H wants a name, a colon and a value, such as -H 'Accept: text/plain'")
		}
		r.Headers[name] = append(r.Headers[name], strings.TrimSpace(value))
	}
	parts := make([]string, len(f.data))
	for i, data := range f.data {
		if parts[i], err = readData(data, stdin); err != nil {
			return r, fmt.Errorf("-d: %w", err)
		}
	}
	if r.Body = strings.Join(parts, "&"); !utf8.ValidString(r.Body) {
		return r, errors.New("-d: the body must be text in UTF-8")
	}
	return r, r.Validate()
}

func readData(data string, in io.Reader) (string, error) {
	name, isFile := strings.CutPrefix(data, "@")
	if !isFile {
		return data, nil
	}
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer file.Close()
		in = file
	}
	const enough = 1 << 20 // what a request may have
	body, err := textfile.ReadAll(in, data, enough)
	return string(body), err
}

// SaveExample adds the example of r to a file, and says so. If the file cannot take it, the error has its text.
func (f *Flags) SaveExample(out io.Writer, file string, r api.TryResult) error {
	if r.Endpoint == nil {
		return errors.New("no example was saved, because no endpoint has matched")
	}
	example := r.Example
	if f.name != "" {
		var name strings.Builder
		encoder := json.NewEncoder(&name)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(f.name) // cannot fail
		example = `{"name":` + strings.TrimSpace(name.String()) + "," + example[1:]
	}
	text, err := textfile.ReadFile(file, krakendfile.MaxBytes)
	if err == nil {
		text, err = krakendfile.AddExample(file, text, r.Endpoint.Path, []byte(example))
	}
	if err != nil {
		return fmt.Errorf("%s cannot take the example, as with TOML, templates and YAML anchors; add it to \"@examples\" in the extra_config of %s yourself:\n%s",
			file, binnacle.Line(r.Endpoint.Name), binnacle.Line(example))
	}
	if err := os.WriteFile(file, text, 0o600); err != nil { // it exists, and keeps its mode
		return err
	}
	fmt.Fprintf(out, "Saved as an example of %s in %s.\n", binnacle.Line(r.Endpoint.Name), file)
	if r.Response != nil && r.Response.Status >= http.StatusInternalServerError {
		fmt.Fprintf(out, "Warning: it expects the status %d, so it fails once the endpoint works. Correct \"status\" unless you mean that.\n", r.Response.Status)
	}
	var saved struct{ Expect struct{ Present []string } }
	if json.Unmarshal([]byte(example), &saved) == nil && len(saved.Expect.Present) > 0 {
		fmt.Fprintf(out, "It expects %s in every response. Remove optional fields from \"present\", or it fails at times.\n", binnacle.Line(words.And(saved.Expect.Present)))
	}
	if len(r.Variables) > 0 {
		fmt.Fprintf(out, "Credentials became references. Set %s where the example runs, and permit that in allow.env on nodes.\n", words.And(r.Variables))
	}
	return nil
}
