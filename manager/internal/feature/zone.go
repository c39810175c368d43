package feature

import (
	"net/http"
	"time"
	_ "time/tzdata" // The image has no time zones.

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// ZoneParam names the time zone of an answer.
var ZoneParam = spec.Query("time_zone", spec.Text, "The zone of days and times: a name such as Europe/Berlin, or an offset such as +05:30. The default is UTC.")

// Zone reads ZoneParam.
func Zone(r *http.Request) (*time.Location, error) {
	text := r.URL.Query().Get(ZoneParam.Name)
	if t, err := time.Parse("Z07:00", text); err == nil {
		_, offset := t.Zone()
		if offset == 0 {
			return time.UTC, nil
		}
		return time.FixedZone(text, offset), nil
	}
	zone, err := time.LoadLocation(text)
	if err != nil {
		return nil, httpkit.Fail(http.StatusBadRequest, "time_zone=%.60q: want a name such as Europe/Berlin, or an offset such as +05:30", text)
	}
	return zone, nil
}
