package rollout

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/krakendfile"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

// draft is a pushed or edited configuration that is no revision yet.
type draft struct {
	api.Revision // without a number
	format       string
	text         []byte // as it came: faults name its lines
	config       []byte // what nodes get
	source       []byte // YAML, TOML, or api.Sources as JSON; nil if there is none
	// warnings have their details, which those of the revision lack.
	warnings []api.Fault
}

// newDraft checks all of r but the configuration's content.
func (s *Service) newDraft(g binnacle.Group, r api.NewRevision) (*draft, error) {
	if len(r.Config) > blob.MaxBytes {
		return nil, tooLarge(len(r.Config))
	}
	if len(r.Message) > maxErrorBytes {
		return nil, invalid("the message has %d bytes, at most %d are taken", len(r.Message), maxErrorBytes)
	}
	if err := checkCommit(r.Commit, r.CommitURL); err != nil {
		return nil, err
	}
	format, err := s.formatFor(g, r.Format)
	if err != nil {
		return nil, err
	}
	d := &draft{format: format, text: r.Config, config: r.Config, Revision: api.Revision{
		Group: g, Author: r.Author, Message: r.Message, Created: now(), Commit: r.Commit, CommitURL: r.CommitURL,
	}}
	if format == formatKrakenD { // nodes take JSON, whatever was written
		if source, err := krakendfile.NewSource("", r.Config); err == nil { // else validation says so
			d.config = source.JSON
		}
		if text, language := krakendfile.Written(r.Config); language != "json" {
			d.Source, d.source = language, text
		}
	}
	if r.Sources != nil {
		if err := checkSources(*r.Sources); err != nil {
			return nil, err
		}
		d.Source, d.source = api.SourceTemplate, encode(r.Sources)
	}
	if n := max(len(d.config), len(d.source)); n > blob.MaxBytes {
		return nil, tooLarge(n)
	}
	sum := sha256.Sum256(d.config)
	d.SHA256, d.Bytes = hex.EncodeToString(sum[:]), len(d.config)
	return d, nil
}

func tooLarge(bytes int) error {
	return problem(http.StatusRequestEntityTooLarge, "Configuration too large",
		"the configuration has %d bytes, at most %d are taken: move large parts, such as static answers, into backends", bytes, blob.MaxBytes)
}

func checkSources(sources api.Sources) error {
	if err := krakendfile.CheckSources(sources); err != nil {
		return invalid("the sources cannot be kept: %v", err)
	}
	return nil
}

// validate notes the warnings of d, or returns an *api.Problem with all its faults.
// A dry run is neither counted nor recorded as a refusal: the editor makes one
// whenever its user pauses.
func (s *Service) validate(ctx context.Context, d *draft, dryRun bool) (err error) {
	start := time.Now()
	var faults []api.Fault
	if d.format == formatOpaque {
		faults, d.warnings = checkOpaque(d.config)
	} else {
		faults, d.warnings, err = s.validator.Check(ctx, d.text)
	}
	s.m.validation.UpdateDuration(start)
	if err != nil {
		return fmt.Errorf("validate the configuration: %w", err)
	}
	if d.Source == api.SourceTemplate { // lines of the rendered text would mislead
		for _, list := range [][]api.Fault{faults, d.warnings} {
			for i := range list {
				list[i].Line, list[i].Column = 0, 0
			}
		}
	}
	d.Warnings = krakendfile.Public(d.warnings) // revisions are for all to see
	if len(faults) == 0 {
		return nil
	}
	p := refusal(faults)
	p.Warnings = d.warnings
	if !dryRun {
		s.m.refused.Inc()
		s.recordEvent(ctx, api.Event{Kind: events.RevisionRefused, Group: d.Group, Actor: d.Author, Message: p.Detail, Data: encode(krakendfile.Public(faults[:min(len(faults), 20)]))})
	}
	return p
}

// putSource stores the source of d, if it has one.
func (s *Service) putSource(ctx context.Context, d *draft) (blob.Ref, error) {
	if d.source == nil {
		return blob.Ref{}, nil
	}
	return s.blobs.Put(ctx, d.source)
}
