package auditlog

import (
	"bufio"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/sheet"
)

// byteOrderMark tells spreadsheets that a file is in UTF-8.
const byteOrderMark = "\uFEFF"

var csvColumns = []string{"Time", "Who", "Action", "Target", "Result", "From", "Manager", "Change", "Description"}

// exportCSV sends all records that match, newest first.
func (a API) exportCSV(w http.ResponseWriter, r *http.Request) error {
	f, err := a.filterOf(r)
	if err != nil {
		return err
	}
	setDownload(w.Header(), "text/csv; charset=utf-8", "binnacle-audit.csv", a.otherAuditLogs(f.Before == 0))
	out := bufio.NewWriter(w)
	_, _ = out.WriteString(byteOrderMark + sheet.Line(csvColumns...)) // Flush returns the error.
	for record, err := range a.records(r, f) {
		if err != nil {
			// A file that just ends would look complete.
			panic(http.ErrAbortHandler)
		}
		_, _ = out.WriteString(csvLine(record))
	}
	return out.Flush()
}

func csvLine(r api.AuditRecord) string {
	return sheet.Line(
		r.Time.UTC().Format(time.RFC3339),
		sheet.Text(r.Actor),
		sheet.Text(r.Action),
		sheet.Text(r.Target),
		strconv.Itoa(r.Status),
		sheet.Text(r.From),
		sheet.Text(r.Manager),
		sheet.Text(r.Change),
		sheet.Text(r.Description),
	)
}
