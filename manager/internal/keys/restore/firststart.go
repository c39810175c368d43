package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/revocations"
	"github.com/binnacle-project/binnacle/membership"
)

// keyEpoch holds the epoch of the last start. A backup carries it along, so that
// a start that finds another epoch is the first one after a restore.
const keyEpoch = "manager/epoch"

// toldOfCredentials says what a restore means for the credential lists.
const toldOfCredentials = "Revoked JWTs and API keys that the copies in revocations/ lack are recovered from the nodes as they reconnect; those that no node has are lost."

// Start is one start of a manager, which may be the first after a restore.
type Start struct {
	Store       *state.Store
	Events      *events.Log
	Credentials *credentiallists.Lists
	Revocations *revocations.Keeper
	// Name is the manager's. Shrunk says that it goes on alone with its own copy of the state.
	Name   string
	Shrunk bool

	Record func(context.Context, api.Event)
	Log    *slog.Logger
}

// ShutOut revokes again what was revoked since the backup, on the first start after a
// restore. Nothing may have read tokens, sessions or nodes yet.
func (s Start) ShutOut(ctx context.Context) error {
	was, _, err := state.GetJSON[uint64](ctx, s.Store, keyEpoch)
	if errors.Is(err, state.ErrNotFound) || err == nil && was == s.Store.Epoch() {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the epoch of the last start: %w", err)
	}
	var backup time.Time // as far as the events of the backup tell
	if last, err := s.Events.List(ctx, events.Filter{Limit: 1}); err == nil && len(last) == 1 {
		backup = last[0].Time
	}
	recovered, err := s.Credentials.Recover(ctx)
	if err != nil {
		return err
	}
	if recovered > 0 {
		s.Log.Info("reapplied the changes to revoked JWTs and API keys that were made after the backup", "entries", recovered)
	}
	return s.Revocations.ShutOut(ctx, backup)
}

// Note reports whether this is the first start after a restore. If so, it ends all sessions and
// records an event.
func (s Start) Note(ctx context.Context, rights *access.Access, join *membership.Tokens) (restored bool, _ error) {
	was, _, err := state.GetJSON[uint64](ctx, s.Store, keyEpoch)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return false, fmt.Errorf("read the epoch of the last start: %w", err)
	}
	now := s.Store.Epoch()
	if was == now {
		return false, nil
	}
	if restored = was != 0; restored {
		// Some may be of people who were shut out since then.
		if err := rights.EndSessions(ctx); err != nil {
			return false, fmt.Errorf("end the sessions from before the restore: %w", err)
		}
		s.record(ctx, was, now, tokensThere(ctx, rights, join))
	}
	if _, err := state.PutJSON(ctx, s.Store, keyEpoch, now); err != nil && !errors.Is(err, state.ErrReadOnly) {
		return false, fmt.Errorf("save the epoch of this start: %w", err)
	}
	return restored, nil
}

func (s Start) record(ctx context.Context, was, now uint64, tokens string) {
	message := fmt.Sprintf("the managers that were removed from --members have left: %s continues with its own copy of the control state (epoch %d to %d). Changes made while it was offline are missing. Browsers must log in again", s.Name, was, now)
	if !s.Shrunk {
		s.Log.Warn("control state was restored from a backup: later changes are lost", "epoch_before", was, "epoch", now, "revocations", s.Revocations.Told()+". "+toldOfCredentials)
		message = fmt.Sprintf("control state was restored from a backup (epoch %d to %d). Nodes keep their leases and their revisions. Nodes that joined after the backup enroll again. %s. %s Browsers must log in again. Valid tokens: %s", was, now, s.Revocations.Told(), toldOfCredentials, tokens)
	}
	s.Record(ctx, api.Event{Kind: events.StateRestored, Actor: "manager", Message: message})
}

// tokensThere names the tokens for people: a restored state may have others than they
// remember.
func tokensThere(ctx context.Context, rights *access.Access, joinTokens *membership.Tokens) string {
	all := rights.List()
	if join, err := joinTokens.List(ctx); err == nil {
		all = append(all, join...)
	}
	const most = 50 // more are read in a list
	names := make([]string, 0, len(all))
	for _, t := range all[:min(len(all), most)] {
		names = append(names, fmt.Sprintf("%s (%s)", cmp.Or(t.Name, t.ID), cmp.Or(t.Role, t.Kind)))
	}
	if len(all) > most {
		names = append(names, fmt.Sprintf("%d more", len(all)-most))
	}
	return strings.Join(names, ", ")
}
