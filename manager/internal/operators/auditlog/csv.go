package auditlog

import (
	"bufio"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/sheet"
)

// byteOrderMark tells spreadsheets that a file is in UTF-8.
const byteOrderMark = "\uFEFF"

// The columns are those of the web UI's table, which names the manager only in a group.
var csvColumns = []string{"Time", "Who", "Action", "Target", "Result", "From", "Manager", "Change", "Description"}

const managerColumn = 6

// exportCSV sends all records that match, newest first.
func (a API) exportCSV(w http.ResponseWriter, r *http.Request) error {
	f, err := a.filterOf(r)
	if err != nil {
		return err
	}
	isAlone := a.AuditLogs == nil || len(a.AuditLogs.Managers()) == 1
	line := func(cells []string) string {
		if isAlone {
			cells = slices.Concat(cells[:managerColumn], cells[managerColumn+1:])
		}
		return sheet.Line(cells...)
	}

	setDownload(w.Header(), "text/csv; charset=utf-8", "binnacle-audit.csv", a.otherAuditLogs(f.Before == 0))
	out := bufio.NewWriter(w)
	_, _ = out.WriteString(byteOrderMark + line(csvColumns)) // Flush returns the error.
	for record, err := range a.records(r, f) {
		if err != nil {
			panic(http.ErrAbortHandler) // A file that just ends would look complete.
		}
		_, _ = out.WriteString(line(cellsOf(record)))
	}
	return out.Flush()
}

func cellsOf(r api.AuditRecord) []string {
	from := sheet.Text(r.From)
	if addr, err := netip.ParseAddr(r.From); err == nil && addr.Zone() == "" { // No spreadsheet runs an address.
		from = r.From
	}
	return []string{
		r.Time.UTC().Format(time.RFC3339),
		sheet.Text(r.Actor),
		sheet.Text(r.Action),
		sheet.Text(r.Target),
		strconv.Itoa(r.Status),
		from,
		sheet.Text(r.Manager),
		sheet.Text(r.Change),
		sheet.Text(r.Description),
	}
}
