package operatorapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// document returns the revision of {group} that ?revision= names, else the current one.
func (a *API) document(r *http.Request) (rollout.Document, error) {
	g, err := pathGroup(r)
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

func (a *API) handleGroupConfig(w http.ResponseWriter, r *http.Request) error {
	d, err := a.document(r)
	if err != nil {
		return err
	}
	return writeText(w, d.Text, api.RevisionETag(d.Number))
}

func (a *API) handlePutConfig(w http.ResponseWriter, r *http.Request) error {
	text, err := readConfig(w, r, maxConfigBytes)
	if err != nil {
		return err
	}
	return a.edit(w, r, "edit the configuration", func(d rollout.Document) ([]byte, *api.Sources, error) {
		return text, nil, cmp.Or(checkRevision(r, d), checkNotRendered(d))
	})
}

func (a *API) handlePatchConfig(w http.ResponseWriter, r *http.Request) error {
	apply, err := readPatch(w, r)
	if err != nil {
		return err
	}
	return a.edit(w, r, "patch the configuration", func(d rollout.Document) ([]byte, *api.Sources, error) {
		if err := cmp.Or(checkRevision(r, d), checkWrittenAsJSON(d)); err != nil {
			return nil, nil, err
		}
		text, err := apply(d.Text)
		return text, nil, textProblem(err)
	})
}

func (a *API) handleSources(w http.ResponseWriter, r *http.Request) error {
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

func (a *API) handlePutSources(w http.ResponseWriter, r *http.Request) error {
	sources, err := readSources[api.Sources](w, r)
	if err != nil {
		return err
	}
	return a.edit(w, r, "edit the sources", func(d rollout.Document) ([]byte, *api.Sources, error) {
		return nil, &sources, checkRevision(r, d)
	})
}

// handleSetGit marks a group as managed in git. DELETE removes the mark.
func (a *API) handleSetGit(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	var link api.GitLink
	if r.Method == http.MethodPut {
		if link, err = httpkit.ReadJSON[api.GitLink](w, r); err != nil {
			return err
		}
		if link.URL == "" {
			return httpkit.Fail(http.StatusUnprocessableEntity, `"url" is required: the web address where the configuration is maintained`)
		}
	}
	before, err := a.Rollout.SetGit(r.Context(), g, link.URL)
	if err != nil {
		return err
	}
	changed(r.Context(), "git", before, link.URL)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// edit changes the current revision of {group} as the query says, and answers.
// message is for callers who give none.
func (a *API) edit(w http.ResponseWriter, r *http.Request, message string, change func(rollout.Document) ([]byte, *api.Sources, error)) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	e, err := editOf(r)
	if err != nil {
		return err
	}
	e.Change, e.Message = change, cmp.Or(e.Message, message)
	callOf(r.Context()).unchanged = e.DryRun // also if it finds faults
	out, err := a.Rollout.Edit(r.Context(), g, e)
	if err != nil {
		return err
	}
	if out.Rollout != nil {
		changed(r.Context(), "rollout", "", out.Rollout.ID)
	}
	if e.DryRun || out.Unchanged {
		callOf(r.Context()).unchanged = out.Rollout == nil
		if out.Preview != nil {
			auditPreview(r, *out.Preview)
		}
		return httpkit.WriteJSON(w, out)
	}
	changed(r.Context(), "revision", out.Parent.String(), out.Number.String())
	w.Header().Set("Location", "/v1/groups/"+string(g)+"/revisions/"+out.Number.String())
	return httpkit.WriteJSONStatus(w, http.StatusCreated, out)
}

// editOf reads the parameters that all edits have. It refuses others, so that a
// mistyped dry run changes nothing.
func editOf(r *http.Request) (e rollout.Edit, err error) {
	q := r.URL.Query()
	e.Author = principal(r.Context()).Name
	var ro api.NewRollout
	for key := range q {
		switch value := q.Get(key); key {
		case "message":
			e.Message = value
		case "dry_run":
			e.DryRun, err = strconv.ParseBool(value)
		case "diff":
			e.Diff, err = strconv.ParseBool(value)
		case "preview":
			var on bool
			if on, err = strconv.ParseBool(value); on {
				e.Preview = &api.PreviewOptions{}
			}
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
			return e, httpkit.Fail(http.StatusBadRequest, "an edit accepts message, dry_run, diff, preview, rollout, steps, expect and skip_queue, but not %.40q", key)
		}
		if err != nil {
			return e, httpkit.Fail(http.StatusBadRequest, "%s must be true or false", key)
		}
	}
	if ro.Strategy != "" || ro.Steps != nil {
		e.Rollout = &ro
	} else if ro.Expect != nil {
		return e, httpkit.Fail(http.StatusBadRequest, "expect needs a rollout")
	}
	return e, nil
}

// matches reports whether a conditional header names one of etags. It takes weak
// tags too, because proxies that compress make them so.
func matches(r *http.Request, header string, etags ...string) bool {
	for tag := range strings.SplitSeq(strings.Join(r.Header.Values(header), ","), ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == "*" || slices.Contains(etags, `"`+strings.Trim(tag, `"`)+`"`) {
			return true
		}
	}
	return false
}

// checkRevision evaluates If-Match for an edit of the whole document. A PUT must
// have one: it would undo every change that its sender has not seen.
func checkRevision(r *http.Request, d rollout.Document) error {
	switch given := r.Header.Values("If-Match") != nil; {
	case !given && r.Method == http.MethodPut:
		return httpkit.Fail(http.StatusPreconditionRequired, "send If-Match with the ETag that you read, so that nobody's change is overwritten")
	case given && !matches(r, "If-Match", api.RevisionETag(d.Number)):
		return httpkit.Fail(http.StatusPreconditionFailed, "group %s is now at revision %d by %s: read it again and repeat your change", d.Group, d.Number, d.Author)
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
