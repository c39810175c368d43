package requests

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
)

// This file groups traced requests by the programs of their clients.

// rowNames has the name of a program's row in each grouping.
var rowNames = map[api.ProgramsBy]func(useragent.Program) string{
	api.ByVersion:  useragent.Program.String,
	api.ByProgram:  func(p useragent.Program) string { return p.WithoutVersion().String() },
	api.ByPlatform: func(p useragent.Program) string { return cmp.Or(p.Platform, useragent.NoPlatform) },
}

// A tracedRequest has what a grouping needs of a request.
type tracedRequest struct {
	stratum
	start, end time.Time
	// row is empty if the query selects other programs.
	row    string
	isSlow bool
	// isFavored says that it may have been traced for a reason that the other requests of its stratum lack.
	isFavored bool
}

// listPrograms groups the traces that the caller may read.
func (a API) listPrograms(r *http.Request) (api.ProgramList, error) {
	by := cmp.Or(api.ProgramsBy(r.URL.Query().Get("by")), api.ByVersion)
	if rowNames[by] == nil {
		return api.ProgramList{}, httpkit.Fail(http.StatusBadRequest, "by=%.40q: want version, program or platform", by)
	}
	return answer(a, r, programParams, func(ctx context.Context, q question) (api.ProgramList, error) {
		if feature.Caller(ctx).Role < access.Viewer { // The right to read traces does not include the counts.
			a.Traffic = nil
		}
		return a.groupByProgram(ctx, q, by)
	})
}

// groupByProgram reads the requests of all programs, also if q selects one. The counts do not know
// programs, so only all of them together can be compared with the counts.
func (a API) groupByProgram(ctx context.Context, q question, by api.ProgramsBy) (api.ProgramList, error) {
	sought := q.Program
	q.Program = ""
	var traced []tracedRequest
	read, err := readNewest(ctx, q.find, q.RequestQuery, func(r *api.KeptRequest) {
		t := tracedRequest{
			stratum: stratum{class{r.Group, r.Status, r.Reason == ""}, r.Method, r.Route},
			start:   r.Time, end: r.Time.Add(time.Duration(r.Duration * float64(time.Second))),
			isSlow: r.Slow && reason.Kind(r.Result) == served, isFavored: r.Slow || r.HasParent,
		}
		if p := useragent.Parse(r.UserAgent); sought == "" || p.Is(sought) {
			t.row = rowNames[by](p)
		}
		traced = append(traced, t)
	})
	if err != nil {
		return api.ProgramList{}, err
	}
	q.Since = read.since
	w := a.weigh(ctx, &q, traced)
	rows := rowsOf(traced, w)
	list := api.ProgramList{
		By: by, Since: read.since, Until: q.Until.UTC(), IsPartial: read.isPartial,
		Traced: len(traced), Counted: w.counted, Certainty: w.certainty,
		Items: rows[:min(len(rows), q.Limit)], Count: len(rows),
		Warnings: slices.Concat(read.warnings, q.warnings), Notices: q.noticesBeside(nil),
	}
	list.Coverage = coverageOf(&list, sought, w)
	return list, nil
}

// rowsOf returns the rows of some requests, of which the newest comes first. The busiest row comes first.
func rowsOf(traced []tracedRequest, w weighing) []api.ProgramRow {
	type sum struct {
		api.ProgramRow
		all, notServed estimate
	}
	sums := map[string]*sum{}
	var total estimate
	for i := range traced {
		t := &traced[i]
		weight := w.weightOf(t)
		total.add(weight)
		if t.row == "" {
			continue
		}
		s := sums[t.row]
		if s == nil {
			s = &sum{ProgramRow: api.ProgramRow{Name: t.row, Last: t.start}}
			sums[t.row] = s
		}
		s.all.add(weight)
		if !t.isServed {
			s.notServed.add(weight)
		}
		count(&s.ProgramRow, t)
	}
	rows := make([]api.ProgramRow, 0, len(sums))
	for _, s := range slices.SortedFunc(maps.Values(sums), func(a, b *sum) int {
		return cmp.Or(cmp.Compare(b.all.even, a.all.even), cmp.Compare(b.Traced, a.Traced), cmp.Compare(a.Name, b.Name))
	}) {
		if s.all.even > 0 {
			s.Share = w.share(s.all, total)
			s.NotServedShare = w.share(s.notServed, s.all)
		}
		rows = append(rows, s.ProgramRow)
	}
	return rows
}

// count adds a request to a row that has only newer ones.
func count(row *api.ProgramRow, t *tracedRequest) {
	row.Traced++
	switch {
	case !t.isServed:
		row.NotServed++
	case t.isSlow:
		row.Slow++
	}
	switch {
	case !row.LastHarmed.IsZero():
	case !t.isServed || t.isSlow:
		row.LastHarmed = t.start
	default:
		row.ServedSince++
	}
}

// coverageOf returns ProgramList.Coverage.
func coverageOf(list *api.ProgramList, sought string, w weighing) string {
	if list.Traced == 0 {
		return "No traced request matches, so nothing is known of any program."
	}
	text := words.Plural(list.Traced, "traced request")
	if list.IsPartial {
		text = "the newest " + text
	}
	if sought != "" {
		text += " of all programs"
	}
	text = "This rests on " + text + ". " + w.explanation
	isWithheld := func(row api.ProgramRow) bool { return row.Share == nil || row.NotServedShare == nil }
	switch {
	case list.Count == 0:
		text += " None of the traced requests is from " + sought + ", so nothing is known of it."
	case w.strata != nil && slices.ContainsFunc(list.Items, isWithheld):
		text += " A share is withheld if it rests on too few traces, or on requests that are traced more often than others."
	}
	return text
}
