package edits

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/jsonedit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/configs/configbody"
	"github.com/binnacle-project/binnacle/manager/internal/configs/previews"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/rollout"
)

// document returns the revision of {group} that ?revision= names, else the current one.
func (a API) document(r *http.Request) (rollout.Document, error) {
	g, err := feature.PathGroup(r)
	if err != nil {
		return rollout.Document{}, err
	}
	n, err := httpkit.QueryInt(r, "revision", 0, 0, 1<<30)
	if err != nil {
		return rollout.Document{}, err
	}
	return a.Rollout.Document(r.Context(), g, binnacle.Revision(n))
}

// writeText answers with a configuration or a part of one, byte for byte.
func writeText(w http.ResponseWriter, text []byte, etag string) error {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if json.Valid(text) {
		h.Set("Content-Type", "application/json")
		h.Set("Accept-Patch", api.MergePatchType+", "+api.JSONPatchType)
	}
	h.Set("Cache-Control", "no-store")
	h.Set("ETag", etag)
	_, err := w.Write(text)
	return err
}

func (a API) getConfig(w http.ResponseWriter, r *http.Request) error {
	d, err := a.document(r)
	if err != nil {
		return err
	}
	return writeText(w, d.Text, api.RevisionETag(d.Number))
}

func (a API) replaceConfig(w http.ResponseWriter, r *http.Request) error {
	text, err := configbody.Read(w, r, configbody.MaxBytes)
	if err != nil {
		return err
	}
	return a.edit(w, r, "edit the configuration", func(d rollout.Document) ([]byte, *api.Sources, error) {
		return text, nil, cmp.Or(a.checkRevision(r, d), checkNotRendered(d))
	})
}

func (a API) patchConfig(w http.ResponseWriter, r *http.Request) error {
	apply, err := configbody.ReadPatch(w, r)
	if err != nil {
		return err
	}
	return a.edit(w, r, "patch the configuration", func(d rollout.Document) ([]byte, *api.Sources, error) {
		if err := cmp.Or(a.checkRevision(r, d), checkWrittenAsJSON(d)); err != nil {
			return nil, nil, err
		}
		text, err := apply(d.Text)
		return text, nil, textProblem(err)
	})
}

func (a API) getSources(w http.ResponseWriter, r *http.Request) error {
	d, err := a.document(r)
	if err != nil {
		return err
	}
	if d.Sources == nil {
		return httpkit.Fail(http.StatusNotFound, "revision %d of group %s has no sources: a push with FC_ENABLE=1 keeps them", d.Number, d.Group)
	}
	w.Header().Set("ETag", api.RevisionETag(d.Number))
	return httpkit.WriteJSON(w, d.Sources)
}

func (a API) replaceSources(w http.ResponseWriter, r *http.Request) error {
	sources, err := configbody.ReadSources[api.Sources](w, r)
	if err != nil {
		return err
	}
	return a.edit(w, r, "edit the sources", func(d rollout.Document) ([]byte, *api.Sources, error) {
		return nil, &sources, a.checkRevision(r, d)
	})
}

func (a API) setGit(r *http.Request, body feature.Body[api.GitLink]) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	link, err := body.Read()
	if err != nil {
		return err
	}
	if link.URL == "" {
		return httpkit.Fail(http.StatusUnprocessableEntity, `"url" is required: the web address where the configuration is maintained`)
	}
	return a.linkGit(r.Context(), g, link.URL)
}

func (a API) unsetGit(r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	return a.linkGit(r.Context(), g, "")
}

// linkGit marks a group as managed in git. An empty url removes the mark.
func (a API) linkGit(ctx context.Context, g binnacle.Group, url string) error {
	if err := feature.Claim(ctx, "group "+string(g), func() string { return a.Rollout.SettingsVersion(g) }); err != nil {
		return err
	}
	before, err := a.Rollout.SetGit(ctx, g, url)
	if err == nil {
		feature.Changed(ctx, "git", before, url)
	}
	return err
}

func (a API) applyDraft(w http.ResponseWriter, r *http.Request) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	n, err := strconv.ParseUint(r.PathValue("n"), 10, 64)
	if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "the path must have the number of a revision, not %.40q", r.PathValue("n"))
	}
	e, err := a.Rollout.Reapplying(r.Context(), g, binnacle.Revision(n))
	if err != nil {
		return err
	}
	reapply := e.Change
	e.Change = func(d rollout.Document) ([]byte, *api.Sources, error) {
		if err := a.checkRevision(r, d); err != nil {
			return nil, nil, err
		}
		return reapply(d)
	}
	return a.submit(w, r, e)
}

// edit is submit for a change. message is for callers who give none.
func (a API) edit(w http.ResponseWriter, r *http.Request, message string, change func(rollout.Document) ([]byte, *api.Sources, error)) error {
	return a.submit(w, r, rollout.Edit{Change: change, Message: message})
}

// submit changes the current revision of {group} as the query says, and answers.
func (a API) submit(w http.ResponseWriter, r *http.Request, e rollout.Edit) error {
	g, err := feature.PathGroup(r)
	if err != nil {
		return err
	}
	if e, err = withOptions(e, r); err != nil {
		return err
	}
	feature.CallOf(r.Context()).Unchanged = e.DryRun // also if it finds faults
	out, err := a.Rollout.Edit(r.Context(), g, e)
	if err != nil {
		return err
	}
	if out.Rollout != nil {
		feature.Changed(r.Context(), "rollout", "", out.Rollout.ID)
		previews.AuditConsent(r, *e.Rollout, *out.Rollout)
	}
	if e.DryRun || out.Unchanged {
		feature.CallOf(r.Context()).Unchanged = out.Rollout == nil
		if out.Preview != nil {
			previews.Audit(r, *out.Preview)
		}
		return httpkit.WriteJSON(w, out)
	}
	feature.Changed(r.Context(), "revision", out.Parent.String(), out.Number.String())
	w.Header().Set("Location", "/v1/groups/"+string(g)+"/revisions/"+out.Number.String())
	return httpkit.WriteJSONStatus(w, http.StatusCreated, out)
}

// withOptions adds to e the parameters that all edits have. It refuses others, so that a
// mistyped dry run changes nothing.
func withOptions(e rollout.Edit, r *http.Request) (_ rollout.Edit, err error) {
	q := r.URL.Query()
	e.Author = feature.Caller(r.Context()).Name
	var ro api.NewRollout
	liveCalls := true
	for key := range q {
		switch value := q.Get(key); key {
		case "message":
			e.Message = cmp.Or(value, e.Message)
		case "dry_run":
			e.DryRun, err = strconv.ParseBool(value)
		case "diff":
			e.Diff, err = strconv.ParseBool(value)
		case "preview":
			var on bool
			if on, err = strconv.ParseBool(value); on {
				e.Preview = &api.PreviewOptions{}
			}
		case "live_calls":
			liveCalls, err = strconv.ParseBool(value)
		case "consent":
			ro.Consent, err = strconv.ParseBool(value)
		case "accept":
			ro.Accept = q[key]
		case "skip_preview":
			ro.SkipPreview = value
		case "rollout":
			ro.Strategy = value
		case "expect":
			ro.Expect = strings.Split(value, ",")
		case "skip_queue":
			e.SkipQueue, err = strconv.ParseBool(value)
		case "steps":
			if ro.Steps, err = api.ParseSteps(value); err != nil {
				return e, httpkit.Fail(http.StatusBadRequest, "steps: %v", err)
			}
		default:
			return e, httpkit.Fail(http.StatusBadRequest, "an edit accepts message, dry_run, diff, preview, live_calls, rollout, steps, expect, accept, consent, skip_preview and skip_queue, but not %.40q", key)
		}
		if err != nil {
			return e, httpkit.Fail(http.StatusBadRequest, "%s must be true or false", key)
		}
	}
	if e.Preview != nil {
		e.Preview.NoLiveCalls = !liveCalls
	}
	if ro.Strategy != "" || ro.Steps != nil {
		e.Rollout = &ro
	} else if ro.Expect != nil {
		return e, httpkit.Fail(http.StatusBadRequest, "expect needs a rollout")
	}
	return e, nil
}

// matches reports whether a conditional header names one of etags.
func matches(r *http.Request, header string, etags ...string) bool {
	return etag.Matches(strings.Join(r.Header.Values(header), ","), etags...)
}

// checkRevision evaluates If-Match for an edit of the whole document. A PUT must
// have one: it would undo every change that its sender has not seen.
func (a API) checkRevision(r *http.Request, d rollout.Document) error {
	switch given := r.Header.Values("If-Match") != nil; {
	case !given && r.Method == http.MethodPut:
		return httpkit.Fail(http.StatusPreconditionRequired, "send If-Match with the ETag that you read, so that nobody's change is overwritten")
	case given && !matches(r, "If-Match", api.RevisionETag(d.Number)):
		return a.Rollout.Outdated(r.Context(), d, r.Header.Get("If-Match"), "it")
	}
	return nil
}

// checkNotRendered refuses an edit that the next rendering would undo.
func checkNotRendered(d rollout.Document) error {
	if d.Sources != nil {
		return httpkit.Fail(http.StatusConflict, "revision %d of group %s was rendered from templates: edit its sources, on the page or with `binnacle config edit SOURCE`", d.Number, d.Group)
	}
	return nil
}

// checkWrittenAsJSON refuses an edit that would lose comments or templates.
func checkWrittenAsJSON(d rollout.Document) error {
	if d.Source != "" && d.Sources == nil {
		return httpkit.Fail(http.StatusConflict, "revision %d of group %s is written in %s, and this edit would lose its comments: edit its text, on the page or with `binnacle config edit`", d.Number, d.Group, strings.ToUpper(d.Source))
	}
	return checkNotRendered(d)
}

// textProblem gives a status to an error of changing JSON text.
//
// Source: RFC 5789, section 2.2.
func textProblem(err error) error {
	if _, ok := errors.AsType[*api.Problem](err); ok || err == nil {
		return err
	}
	status := http.StatusUnprocessableEntity
	switch {
	case errors.Is(err, jsonedit.ErrMissing), errors.Is(err, jsonedit.ErrTestFailed):
		status = http.StatusConflict
	case errors.Is(err, jsonedit.ErrTooLarge):
		status = http.StatusRequestEntityTooLarge
	}
	p := httpkit.Fail(status, "%v", err)
	if op, ok := errors.AsType[*jsonedit.OperationError](err); ok {
		p.Faults = []api.Fault{{Stage: krakendfile.StageParse, Path: op.Path, Message: op.Err.Error()}}
	}
	return p
}
