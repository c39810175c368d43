package nodeapi

import (
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

// maxUsageReports bounds the reports that are in memory at once. Others wait.
const maxUsageReports = 32

// handleUsage counts a report of a node's consumers. The node sends it again after 503.
func (a *API) handleUsage(w http.ResponseWriter, r *http.Request, n membership.Record) (err error) {
	select {
	case a.usageReports <- struct{}{}:
		defer func() { <-a.usageReports }()
	case <-r.Context().Done():
		return r.Context().Err()
	}
	body := r.Body
	if r.Header.Get("Content-Encoding") == "gzip" { // from the spool
		body, err = gzip.NewReader(body)
	}
	var report []byte
	if err == nil {
		report, err = io.ReadAll(http.MaxBytesReader(w, body, usage.MaxBytes))
	}
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	if _, damaged := errors.AsType[flate.CorruptInputError](err); tooLarge || damaged || errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) {
		return httpkit.Fail(http.StatusBadRequest, "the usage report cannot be read: %v", err)
	} else if err != nil {
		return httpkit.Fail(http.StatusServiceUnavailable, "the usage report did not arrive: %v", err)
	}
	err = a.usage(r.Context(), binnacle.Origin{Managed: true, Node: n.ID, Group: n.Group}, report)
	if _, temporary := errors.AsType[interface {
		error
		RetryAfter() time.Duration
	}](err); temporary {
		return httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
	} else if errors.Is(err, usage.ErrReport) {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	} else if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
