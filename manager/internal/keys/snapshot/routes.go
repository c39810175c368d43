// Package snapshot lets an admin download the control state and the counts. Package backup writes the regular
// backups, and package restore reads both.
package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves backups.
type API struct {
	Store         *state.Store
	Name          string                 // of this manager
	EncryptedKeys func() ([]byte, error) // nil if the keys have no recipient
	// Counts copies the selected stores into a new folder, which the caller removes. It may be nil.
	Counts func(api.BackupOptions) (dir string, err error)
	// Downloaded is called after each whole download. It may be nil.
	Downloaded func(context.Context)
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "snapshot", Routes: []feature.Route{{
		Pattern: "GET /v1/backup", Role: access.Admin, Secret: true,
		Audited: true, // it holds every secret
		ID:      "getBackup", Tag: "managers", Summary: "Download a backup of the control state, the usage and the budgets", Command: "backup FILE",
		Params: []spec.Param{
			spec.Query("include_key", spec.Boolean, "Adds the cluster key, encrypted to the manager's --backup-recipient."),
			spec.Query("include_traffic", spec.Boolean, "Adds the history of traffic."),
			spec.Query("without_usage", spec.Boolean, "Leaves out the usage of consumers and the budgets."),
			spec.Query("compressed", spec.Boolean, "Compresses the control state."),
		},
		Handler: feature.Handler{Serve: a.getBackup, Responses: spec.OKAs("application/octet-stream", spec.Binary)}, Errors: []int{409},
	}}}
}

// writeTimeout bounds the sending of the control state, which is some hundred MiB in a large
// fleet, and then each write of the counts.
const writeTimeout = 5 * time.Minute

// patientWriter renews the deadline with each write.
type patientWriter struct{ w http.ResponseWriter }

func (p patientWriter) Write(b []byte) (int, error) {
	if err := http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}

func optionsOf(r *http.Request) (o api.BackupOptions, err error) {
	params := map[string]*bool{
		"include_key": &o.IncludeKey, "include_traffic": &o.IncludeTraffic, "without_usage": &o.WithoutUsage, "compressed": &o.Compressed,
	}
	for name, to := range params {
		value := cmp.Or(r.URL.Query().Get(name), "false")
		if *to, err = strconv.ParseBool(value); err != nil {
			return o, httpkit.Fail(http.StatusBadRequest, "%s is %.32q: want true or false", name, value)
		}
	}
	return o, nil
}

// getBackup sends a backup. Each part ends with a checksum, so that a cut download is found when
// it is restored.
func (a API) getBackup(w http.ResponseWriter, r *http.Request) error {
	if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	o, err := optionsOf(r)
	if err != nil {
		return err
	}
	header, err := a.backupHeader(r, o.IncludeKey)
	if err != nil {
		return err
	}
	var counts string
	if a.Counts != nil && (o.IncludeTraffic || !o.WithoutUsage) {
		// The control state is worth having without the usage, as on a full disk. The command warns.
		if counts, err = a.Counts(o); err != nil && o.IncludeTraffic {
			return err
		}
		defer os.RemoveAll(counts)
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", "binnacle-"+time.Now().UTC().Format("20060102-150405")+".snapshot"))
	if header != nil {
		if _, err := w.Write(header); err != nil {
			return err
		}
	}
	snapshot := a.Store.Snapshot
	if o.Compressed {
		snapshot = a.Store.CompressedSnapshot
	}
	err = snapshot(r.Context(), w)
	if err == nil && counts != "" {
		err = backupfile.WriteCounts(patientWriter{w}, counts)
	}
	if err == nil && a.Downloaded != nil {
		a.Downloaded(r.Context())
	}
	return err
}

// backupHeader returns the encrypted keys that precede the snapshot, if the request asks for
// them. The caller cannot choose the recipients, so an admin token does not yield the cluster key.
func (a API) backupHeader(r *http.Request, include bool) ([]byte, error) {
	switch {
	case !include:
		return nil, nil
	case a.EncryptedKeys == nil:
		return nil, httpkit.Fail(http.StatusConflict, "manager %s has no recipient to encrypt the cluster key to: start it with --backup-recipient and a public key from age-keygen", a.Name)
	}
	keys, err := a.EncryptedKeys()
	if err != nil {
		return nil, fmt.Errorf("encrypt the cluster key: %w", err)
	}
	feature.Changed(r.Context(), "cluster key", "", "included, encrypted")
	return backupfile.Header(keys), nil
}
