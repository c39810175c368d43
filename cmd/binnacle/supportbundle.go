package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// bundlePaths are the files of a support bundle with their sources. None of these responses has
// configurations, tokens, traces or client addresses. The profiles have only stacks and counts;
// goroutine?debug=2 is left out because it prints arguments.
var bundlePaths = [][2]string{
	{"settings.json", "/v1/settings"},
	{"ready.json", "/readyz"},
	{"cluster.json", "/v1/cluster"},
	{"managers.json", "/v1/managers"},
	{"nodes.json", "/v1/nodes"},
	{"groups.json", "/v1/groups"},
	{"rollouts.json", "/v1/rollouts"},
	{"alerts.json", "/v1/alerts"},
	{"incidents.json", "/v1/incidents?since=24h"},
	{"events.json", "/v1/events?limit=1000"},
	{"license.json", "/v1/license"},
	{"metrics.txt", "/metrics"},
	{"goroutines.txt", "/debug/pprof/goroutine?debug=1"},
	{"heap.pprof", "/debug/pprof/heap"},
}

// bundleManifest is manifest.json of a bundle, and the output of -o json.
type bundleManifest struct {
	File    string    `json:"file"`
	Created time.Time `json:"created"`
	// Version, Commit and Platform are those of this program.
	Version  string       `json:"version"`
	Commit   string       `json:"commit"`
	Platform string       `json:"platform"`
	Files    []bundleFile `json:"files"`
}

type bundleFile struct {
	Name string `json:"name"`
	// Error says why the file is missing from the bundle.
	Error string `json:"error,omitempty"`

	content []byte
	err     error
}

func newSupportBundle(conn *connection) *cobra.Command {
	var cpu, timeout time.Duration
	cmd := &cobra.Command{
		Use:   "support-bundle [FILE]",
		Short: "Collect versions, settings, status and profiles for a bug report, without secrets",
		Long: `Support-bundle writes a .tar.gz file with a folder for each manager that --manager names. It needs an admin
token. FILE defaults to binnacle-support-TIME.tar.gz, and may be - for standard output.

The bundle has no configurations, tokens, keys, logs, traces or names of consumers. Credentials in settings
and messages are redacted. It does have the names and addresses of managers, nodes, backends, endpoints
and operators.

Whatever a manager does not deliver in time is left out, and listed in a warning and in manifest.json.

Exit codes: 0 the bundle was written, possibly with gaps; 1 it could not be written; 2 flags or arguments
are wrong; 3 every request was refused; 5 no manager responded.`,
		Example: `  binnacle support-bundle
  binnacle support-bundle --manager m1:9897,m2:9897,m3:9897 outage.tar.gz`,
		Args: maxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m := bundleManifest{Created: time.Now().UTC(), Version: binnacle.Version, Commit: buildinfo.Commit(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
			m.File = cmp.Or(strings.Join(args, ""), m.Created.Format("binnacle-support-20060102-150405.tar.gz"))
			summary := cmd.OutOrStdout()
			switch {
			case timeout <= 0:
				return usageError{fmt.Errorf("--timeout %v: want more than 0", timeout)}
			case cpu != 0 && cpu < time.Second:
				return usageError{fmt.Errorf("--cpu-profile %v: want 0 or at least 1s", cpu)}
			case m.File == "-" && isTerminal(summary):
				return usageError{errors.New("standard output is a terminal: redirect it, or name a file")}
			case m.File == "-":
				summary = cmd.ErrOrStderr()
			}
			clients, err := bundleClients(conn)
			if err != nil {
				return err
			}
			if m.Files, err = collectBundle(cmd.Context(), clients, cpu, timeout); err != nil {
				return err
			}
			archive, err := m.archive()
			if err == nil && m.File == "-" {
				_, err = cmd.OutOrStdout().Write(archive)
			} else if err == nil {
				err = os.WriteFile(m.File, archive, 0o600)
			}
			if err != nil {
				return err
			}
			collected := m.warnOfGaps(cmd.ErrOrStderr())
			return conn.print(summary, m, func(w io.Writer) {
				printf(w, "%s: %d of %d files, %d bytes\n", m.File, collected, len(m.Files), len(archive))
			})
		},
	}
	cmd.Flags().DurationVar(&cpu, "cpu-profile", 5*time.Second, "`DURATION` of the CPU profile; 0 skips it")
	cmd.Flags().DurationVar(&timeout, "timeout", 15*time.Second, "`DURATION` to wait for the managers, in addition to --cpu-profile")
	return cmd
}

// bundleClients returns a client for each manager, by the name of its folder in the bundle.
func bundleClients(conn *connection) (map[string]*api.Client, error) {
	t, token, err := conn.credentials()
	if err != nil {
		return nil, err
	}
	clients := map[string]*api.Client{}
	for _, t.Manager = range splitManagers(t.Manager) {
		client, err := conn.connect(t, token)
		if err != nil {
			return nil, err
		}
		u, _ := url.Parse(t.Manager) // connect has parsed it
		clients[strings.ReplaceAll(u.Host, ":", "_")] = client
	}
	return clients, nil
}

// collectBundle asks all managers for all files at once, so that one that hangs delays nothing else.
func collectBundle(ctx context.Context, clients map[string]*api.Client, cpu, timeout time.Duration) ([]bundleFile, error) {
	paths := bundlePaths
	if cpu > 0 {
		paths = append(slices.Clip(paths), [2]string{"cpu.pprof", fmt.Sprintf("/debug/pprof/profile?seconds=%d", cpu/time.Second)})
	}
	limited, cancel := context.WithTimeout(ctx, cpu+timeout)
	defer cancel()
	files := make([]bundleFile, len(clients)*len(paths))
	var wg sync.WaitGroup
	for i, folder := range slices.Sorted(maps.Keys(clients)) {
		for j, p := range paths {
			wg.Go(func() { files[i*len(paths)+j] = fetchFile(limited, clients[folder], folder+"/"+p[0], p[1]) })
		}
	}
	wg.Wait()
	return files, cmp.Or(ctx.Err(), uselessBundle(files))
}

// uselessBundle returns an error if no manager delivered anything: a refusal, if there was one.
func uselessBundle(files []bundleFile) error {
	var refusal error
	for _, f := range files {
		_, isProblem := errors.AsType[*api.Problem](f.err)
		if isProblem || errors.Is(f.err, api.ErrOlderManager) {
			refusal = cmp.Or(refusal, f.err)
		} else if f.err == nil && !strings.HasSuffix(f.Name, "/ready.json") { // which needs no token
			return nil
		}
	}
	return cmp.Or(refusal, fmt.Errorf("%w: %s", api.ErrUnreachable, files[0].Error))
}

func fetchFile(ctx context.Context, client *api.Client, name, path string) bundleFile {
	f := bundleFile{Name: name}
	f.content, _, f.err = client.Do(ctx, http.MethodGet, path, nil)
	switch {
	case f.err == nil && strings.HasSuffix(name, ".json"):
		f.content, f.err = maskJSON(f.content)
	case f.err == nil && strings.HasSuffix(name, "/metrics.txt"):
		f.content = maskLabels(f.content)
	}
	switch {
	case f.err != nil && ctx.Err() != nil && errors.Is(f.err, context.DeadlineExceeded):
		f.Error = "timed out"
	case f.err != nil:
		f.Error = binnacle.Line(redact.Masker{}.Text(f.err.Error()))
	}
	return f
}

// maskJSON redacts what looks like a secret in each string, because messages can quote anything.
// It also removes the names of consumers.
func maskJSON(text []byte) ([]byte, error) {
	var mask func(name string, v any) any
	mask = func(name string, v any) any {
		switch v := v.(type) {
		case string:
			return redact.Masker{}.Member(name, v)
		case []any:
			for i := range v {
				v[i] = mask(name, v[i])
			}
		case map[string]any:
			delete(v, "consumers") // of an incident
			for key := range v {
				v[key] = mask(key, v[key])
			}
		}
		return v
	}
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return nil, fmt.Errorf("the response is not JSON: %w", err)
	}
	return json.MarshalIndent(mask("", v), "", "  ")
}

// maskLabels does the same for the label values of metrics.
func maskLabels(text []byte) []byte {
	parts := strings.Split(string(text), `"`)
	for i, part := range parts {
		if i > 0 && !strings.Contains(part, "\n") { // the name of a metric can look like a key
			name := strings.TrimSuffix(parts[i-1][strings.LastIndexAny(parts[i-1], "{,")+1:], "=")
			parts[i] = redact.Masker{}.Member(name, part)
		}
	}
	return []byte(strings.Join(parts, `"`))
}

// archive returns the bundle as a compressed tar file with one top folder.
func (m bundleManifest) archive() ([]byte, error) {
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	zw := gzip.NewWriter(&out)
	tw := tar.NewWriter(zw)
	for _, f := range append([]bundleFile{{Name: "manifest.json", content: manifest}}, m.Files...) {
		if f.err != nil {
			continue
		}
		if err := tw.WriteHeader(&tar.Header{Name: "binnacle-support/" + f.Name, Mode: 0o600, Size: int64(len(f.content)), ModTime: m.Created}); err != nil {
			return nil, err
		}
		if _, err := tw.Write(f.content); err != nil {
			return nil, err
		}
	}
	err = errors.Join(tw.Close(), zw.Close())
	return out.Bytes(), err
}

// warnOfGaps lists the missing files, and returns the number of the others.
func (m bundleManifest) warnOfGaps(w io.Writer) (collected int) {
	for _, f := range m.Files {
		if f.err == nil {
			collected++
		} else {
			printf(w, "warning: %s is missing: %s\n", f.Name, f.Error)
		}
	}
	return collected
}
