package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/rollout/internal/linemerge"
)

// This file makes the own change of a draft in another revision, and finds the drafts that a pushed file has in it.

// Reapplying returns the edit that applies draft n of group g again, which was left out. It makes only the
// draft's own change, and not those of the revisions below it. The caller sets the author and the options.
func (s *Service) Reapplying(ctx context.Context, g binnacle.Group, n binnacle.Revision) (Edit, error) {
	after, err := s.revisions.byNumber(g, n)
	if err != nil {
		return Edit{}, err
	}
	s.db.mu.Lock()
	record, isListed := s.db.groupLocked(g).rec.findLeftOut(n)
	s.db.mu.Unlock()
	if !isListed {
		return Edit{}, notLeftOut(g, n)
	}
	var sides [2]Document
	for i, number := range []binnacle.Revision{record.Base, n} {
		if sides[i], err = s.revisions.document(ctx, g, number); err != nil {
			return Edit{}, err
		}
	}
	change := func(current Document) ([]byte, *api.Sources, error) {
		text, sources, err := rebase(current, sides[0], sides[1])
		if err != nil {
			return nil, nil, conflict("revision %d does not fit revision %d of group %s, because %v. Repeat what `binnacle config diff %d %[1]d --group %[3]s` shows as an edit, and drop the draft",
				n, current.Number, g, err, record.Base)
		}
		return text, sources, nil
	}
	message := fmt.Sprintf("apply revision %d by %s again", n, authorName(after.Author))
	if after.Message != "" {
		message += ": " + words.Clip(after.Message, maxErrorBytes/2)
	}
	return Edit{Change: change, Message: message, applies: []draftRef{record.draftRef}}, nil
}

func notLeftOut(g binnacle.Group, n binnacle.Revision) error {
	return conflict("revision %d of group %s is not left out, or somebody has applied or dropped it meanwhile: see `binnacle config history --group %[2]s`", n, g)
}

// rebase makes the change from before to after in what current was written in.
func rebase(current, before, after Document) ([]byte, *api.Sources, error) {
	if current.Source == "" {
		text, err := rebaseConfig(current.Config, before.Config, after.Config)
		return text, nil, err
	}
	if before.Source != current.Source || after.Source != current.Source {
		return nil, nil, errors.New("they are not written in the same language")
	}
	if current.Sources == nil {
		text, err := linemerge.Rebase(string(current.Text), string(before.Text), string(after.Text))
		return []byte(text), nil, err
	}
	sources := *current.Sources
	var errFiles, errEnv error
	sources.Files, errFiles = rebaseTexts(sources.Files, before.Sources.Files, after.Sources.Files)
	sources.Env, errEnv = rebaseTexts(sources.Env, before.Sources.Env, after.Sources.Env)
	return nil, &sources, errors.Join(errFiles, errEnv)
}

func rebaseConfig(config, before, after []byte) ([]byte, error) {
	if json.Valid(config) && json.Valid(before) && json.Valid(after) {
		return endpoints.Rebase(config, before, after)
	}
	text, err := linemerge.Rebase(string(config), string(before), string(after))
	return []byte(text), err
}

// rebaseTexts is rebase for texts by name.
func rebaseTexts(texts, before, after map[string]string) (map[string]string, error) {
	merged := map[string]string{}
	maps.Copy(merged, texts)
	names := slices.Concat(sortedKeys(before), sortedKeys(after))
	for _, name := range names {
		if before[name] == after[name] {
			continue
		}
		text, err := linemerge.Rebase(texts[name], before[name], after[name])
		if err != nil {
			return nil, fmt.Errorf("%w of %s", err, name)
		}
		merged[name] = text
		if _, stays := after[name]; !stays && text == "" {
			delete(merged, name)
		}
	}
	return merged, nil
}

// maxCompared is how many drafts a push is compared with one by one, because a comparison of wide files takes
// a tenth of a second. Earlier ones count as left out, unless the file has all changes up to a later one.
const maxCompared = 20

// includedIn returns the unfinished and the left-out drafts of a group whose changes a configuration has.
func (rs *revisionStore) includedIn(ctx context.Context, g binnacle.Group, config []byte) []draftRef {
	rs.db.mu.Lock()
	var work []draftRef
	if grp := rs.db.groups[g]; grp != nil {
		for _, record := range grp.rec.leftOut() {
			work = append(work, record.draftRef)
		}
		work = append(work, rs.db.unfinishedWorkLocked(g)...)
	}
	rs.db.mu.Unlock()

	var included []draftRef
	for compared := 0; len(work) > 0 && compared < maxCompared; compared++ {
		// A later draft may change a key of an earlier one again, so the drafts are first tried together.
		first, last := len(work)-1, len(work)-1
		for first > 0 && work[first].Base == work[first-1].Revision {
			first--
		}
		if rs.hasChange(ctx, g, config, work[first].Base, work[last].Revision) {
			included = append(included, work[first:]...)
			work = work[:first]
			continue
		}
		if first < last && rs.hasChange(ctx, g, config, work[last].Base, work[last].Revision) {
			included = append(included, work[last])
		}
		work = work[:last]
	}
	return included
}

// hasChange reports whether a configuration is known to have the change from one revision to another.
func (rs *revisionStore) hasChange(ctx context.Context, g binnacle.Group, config []byte, from, to binnacle.Revision) bool {
	return rs.fitOf(ctx, g, config, from, to) == changePresent
}
