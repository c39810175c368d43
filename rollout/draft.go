package rollout

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"regexp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

// draft is a pushed or edited configuration that is not a revision yet.
type draft struct {
	api.Revision // without a number
	format       string
	text         []byte // as submitted; faults refer to its lines
	config       []byte // what nodes get
	source       []byte // YAML, TOML, or api.Sources as JSON; nil if there is none
	keepCurrent  bool   // it does not become the current revision
	forRollout   bool   // it does so only when its rollout is accepted
	ifMatch      string // as in api.NewRevision
	skipsQueue   bool   // it is an edit of what the group runs, and not of the current revision
	// includes is that of its revisionRecord.
	includes []draftRef
	// warnings include details, unlike the public ones in Revision.
	warnings []api.Fault
}

// newDraft checks a request and converts it to a draft. It does not validate the
// configuration.
func newDraft(g binnacle.Group, format string, r api.NewRevision) (*draft, error) {
	if len(r.Config) > blob.MaxBytes {
		return nil, tooLarge(len(r.Config))
	}
	if len(r.Message) > maxErrorBytes {
		return nil, invalid("the message is %d bytes long; the limit is %d", len(r.Message), maxErrorBytes)
	}
	if err := checkCommit(r.Commit, r.CommitURL); err != nil {
		return nil, err
	}
	d := &draft{format: format, text: r.Config, config: r.Config, keepCurrent: r.KeepCurrent, forRollout: r.ForRollout, ifMatch: r.IfMatch, Revision: api.Revision{
		Group: g, Author: r.Author, Message: r.Message, Created: now(), Commit: r.Commit, CommitURL: r.CommitURL,
	}}
	if format == formatKrakenD { // nodes always get JSON
		source, err := krakendfile.NewSource("", r.Config)
		if krakendfile.IsTooLarge(err) {
			return nil, tooLargeConverted()
		}
		if err == nil { // validate reports other errors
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

func checkSources(sources api.Sources) error {
	if err := krakendfile.CheckSources(sources); err != nil {
		return invalid("the source files cannot be stored: %v", err)
	}
	return nil
}

// checkOpaque refuses an empty configuration, which no program can run. Each node's
// check command validates the rest.
func checkOpaque(raw []byte) (faults, warnings []api.Fault) {
	if len(bytes.TrimSpace(raw)) == 0 {
		return []api.Fault{{Stage: krakendfile.StageParse, Message: "the configuration is empty"}}, nil
	}
	return nil, []api.Fault{{Stage: krakendfile.StageBuild, Message: "the group's format is opaque, so only the nodes' own check commands validate this configuration"}}
}

// commitName matches hashes, tags and what git describe prints.
var commitName = regexp.MustCompile(`^[\w.+/@-]{0,128}$`)

func checkCommit(commit, address string) error {
	switch {
	case !commitName.MatchString(commit):
		return invalid("the commit must be a hash or tag of at most 128 characters, without spaces")
	case commit == "" && address != "":
		return invalid("a commit URL requires a commit")
	}
	return checkLink(address)
}

// checkLink accepts an empty string or a web address that the page can link to. The
// error does not quote the address, which may contain a token.
func checkLink(address string) error {
	u, err := url.Parse(address)
	if address == "" || err == nil && len(address) <= 2048 && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil {
		return nil
	}
	return invalid("want a web address such as https://git.example.com/team/gateway, without a user name or a password")
}
