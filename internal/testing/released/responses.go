package released

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// response is what a release returned for one GET request.
type response struct {
	Path   string `json:"path"`
	Token  string `json:"token"`  // the name of a token file; empty is admin
	Status int    `json:"status"` // 0 is 200
	// The body must match those that are set.
	JSON   any    `json:"json"`
	Prefix string `json:"prefix"`
	SHA256 string `json:"sha256"`
}

// Responses are recorded responses of a release.
type Responses []response

// sectionsOf reads the responses of a release. A section's name is that of an archive and that of a part.
func sectionsOf(t testing.TB, commit string) (sections map[string]Responses) {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(read(t, commit, "responses.json.gz")))
	if err == nil {
		err = json.NewDecoder(z).Decode(&sections)
	}
	if err != nil {
		t.Fatalf("read the responses of %s: %v", commit, err)
	}
	return sections
}

// Has reports whether there are responses for a part of the archive.
func (a Archive) Has(t testing.TB, part string) bool {
	t.Helper()
	return len(sectionsOf(t, a.Commit)[a.Name+" "+part]) > 0
}

// Recorded returns what the release returned for parts of the archive.
func (a Archive) Recorded(t testing.TB, parts ...string) (list Responses) {
	t.Helper()
	sections := sectionsOf(t, a.Commit)
	for _, part := range parts {
		responses := sections[a.Name+" "+part]
		if len(responses) == 0 {
			t.Fatalf("%s has no responses for %q", a, part)
		}
		list = append(list, responses...)
	}
	return list
}

// Compare repeats the requests to the manager at the URL base, and returns the first
// difference. dir is the unpacked archive, which has the tokens.
func (list Responses) Compare(base, dir string) error {
	for _, r := range list {
		r.Token, r.Status = cmp.Or(r.Token, "admin"), cmp.Or(r.Status, http.StatusOK)
		if err := r.compare(base, dir); err != nil {
			return fmt.Errorf("GET %s as %s: %w", r.Path, r.Token, err)
		}
	}
	return nil
}

func (r response) compare(base, dir string) error {
	token, err := os.ReadFile(filepath.Join(dir, "tokens", r.Token+".token"))
	if err != nil {
		return err
	}
	req, err := http.NewRequest(http.MethodGet, base+r.Path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != r.Status:
		return fmt.Errorf("got %s: %.300s; want %d", resp.Status, body, r.Status)
	case !bytes.HasPrefix(body, []byte(r.Prefix)):
		return fmt.Errorf("got %.300q; want the prefix %.300q", body, r.Prefix)
	case r.SHA256 != "" && fmt.Sprintf("%x", sha256.Sum256(body)) != r.SHA256:
		return errors.New("the body has another hash")
	case r.JSON == nil:
		return nil
	}
	var got any
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	return match("", got, r.JSON)
}

// match compares two JSON values at a pointer. Objects may have gained keys, and a list
// of "items" may have grown. The order of lists does not matter.
func match(at string, got, want any) error {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for key, value := range want {
			if err := match(at+"/"+key, object[key], value); err != nil {
				return err
			}
		}
	case []any:
		list, _ := got.([]any)
		if len(list) < len(want) || len(list) > len(want) && at != "/items" {
			return fmt.Errorf("%s: got %d elements; want %d", at, len(list), len(want))
		}
		list = slices.Clone(list)
		for _, value := range want {
			i := slices.IndexFunc(list, func(e any) bool { return match(at+"/*", e, value) == nil })
			if i < 0 {
				return fmt.Errorf("%s lacks %.300s: %w", at, fmt.Sprint(value), match(at+"/*", list[0], value))
			}
			list = slices.Delete(list, i, i+1)
		}
	default:
		if got != want && !(strings.HasPrefix(at, "/data/result/") && sameSample(got, want)) {
			return fmt.Errorf("%s: got %v; want %v", at, got, want)
		}
	}
	return nil
}

// sameSample compares PromQL values, whose last digits depend on the order of a sum.
func sameSample(got, want any) bool {
	a, _ := got.(string)
	b, _ := want.(string)
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && math.Abs(x-y) <= 1e-9*math.Abs(y)
}
