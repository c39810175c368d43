// Package snapshot lets an admin download the control state. Package backup writes the regular
// backups, and package restore reads both.
package snapshot

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/state"
)

// API serves backups.
type API struct {
	Store         *state.Store
	Name          string                 // of this manager
	EncryptedKeys func() ([]byte, error) // nil if the keys have no recipient
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "snapshot", Routes: []feature.Route{{
		Pattern: "GET /v1/backup", Role: access.Admin, Secret: true,
		Audited: true, // it holds every secret
		ID:      "getBackup", Tag: "managers", Summary: "Download a snapshot of the control state", Command: "backup FILE",
		Params:  []spec.Param{spec.Query("include_key", spec.Boolean, "Adds the cluster key, encrypted to the manager's --backup-recipient.")},
		Handler: feature.Handler{Serve: a.getBackup, Responses: spec.OKAs("application/octet-stream", spec.Binary)}, Errors: []int{409},
	}}}
}

// backupTimeout bounds one backup: the control state of a large fleet is some
// hundred MiB.
const backupTimeout = 5 * time.Minute

// getBackup sends a snapshot of the control state. It ends with a checksum,
// so that a cut download is found when it is restored.
func (a API) getBackup(w http.ResponseWriter, r *http.Request) error {
	if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(backupTimeout)); err != nil {
		return err
	}
	header, err := a.backupHeader(r)
	if err != nil {
		return err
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
	return a.Store.Snapshot(r.Context(), w)
}

// backupHeader returns the encrypted keys that precede the snapshot, if the request asks for
// them. The caller cannot choose the recipients, so an admin token does not yield the cluster key.
func (a API) backupHeader(r *http.Request) ([]byte, error) {
	value := cmp.Or(r.URL.Query().Get("include_key"), "false")
	include, err := strconv.ParseBool(value)
	switch {
	case err != nil:
		return nil, httpkit.Fail(http.StatusBadRequest, "include_key is %.32q: want true or false", value)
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
