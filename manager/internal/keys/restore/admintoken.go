package restore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/manager/access"
)

// tokenWantedFile is empty, and exists from a restore until the next start.
const tokenWantedFile = "restored-with-key"

func askForAdminToken(dataDir string) error {
	return atomicfile.Write(filepath.Join(dataDir, tokenWantedFile), nil, 0o600)
}

// AdminToken gives a login to whoever has restored a backup, because no
// backup has the files of tokens. That grants nothing new: the holder of the data directory
// also gets an admin's login by starting the manager in a terminal.
type AdminToken struct {
	DataDir string
	// File is admin.token. It is empty if the manager's tokens are declared.
	File   string
	Access *access.Access
	Audit  *audit.Log
}

// ProvideAdminToken writes a new token into the file at the first start after a restore,
// unless the file has a valid one. After a failure the manager serves, and its next start tries again.
func (s Start) ProvideAdminToken(ctx context.Context, t AdminToken) {
	mark := filepath.Join(t.DataDir, tokenWantedFile)
	if !exists(mark) {
		return
	}
	var err error
	if t.File != "" && !t.isValid() {
		err = s.createAdminToken(ctx, t)
	}
	if err == nil {
		err = os.Remove(mark)
	}
	if err != nil {
		s.Log.Error("could not provide an admin token after the restore; the next start tries again", "file", t.File, "err", fileowner.Explain(err))
	}
}

func (t AdminToken) isValid() bool {
	secret, err := declared.ReadText(t.File)
	if err == nil {
		_, err = t.Access.TokenOf("Bearer " + secret)
	}
	return err == nil
}

func (s Start) createAdminToken(ctx context.Context, t AdminToken) error {
	name := "admin-restored-" + time.Now().UTC().Format("20060102-150405")
	token, err := t.Access.Create(ctx, api.NewToken{Name: name, Role: access.Admin.String()})
	if err != nil {
		return err
	}
	// The record comes first, so that nobody holds a token that the audit log lacks.
	target := fmt.Sprintf("token %s (%s)", name, token.ID)
	_, err = t.Audit.Append(api.AuditRecord{Actor: "restore", Action: "create admin token", Target: target, Status: http.StatusOK})
	if err == nil {
		err = os.MkdirAll(filepath.Dir(t.File), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(t.File, []byte(token.Secret+"\n"), 0o600)
	}
	if err != nil {
		return errors.Join(err, t.Access.Revoke(ctx, token.ID))
	}
	s.Log.Info("created an admin token, because the restored manager had none in its file", "file", t.File, "token", token.ID)
	s.Record(ctx, api.Event{Kind: events.TokenCreated, Actor: "manager", Message: "created the admin " + target + " after a restore"})
	return nil
}
