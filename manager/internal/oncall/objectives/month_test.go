package objectives

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

func TestAMonthKeepsItsRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := openShop(t), newStockGateway("a")
		berlin := time.FixedZone("CET", 3600)
		since := time.Date(2000, time.January, 3, 0, 0, 0, 0, berlin)
		until := since.AddDate(0, 0, 31)
		skipTo := func(at time.Time) {
			s.closeStores()
			time.Sleep(time.Until(at))
			s.openStores()
			s.export(g)
			s.pass(3 * time.Minute)
		}
		serveAt := func(at time.Time, status int) {
			skipTo(at)
			s.export(g)
			g.serve("/orders", status, status, time.Millisecond, 10)
			s.pass(10 * time.Second)
			s.export(g)
			s.pass(3 * time.Minute)
		}
		g.serve("/orders", http.StatusOK, http.StatusOK, time.Millisecond, 1)
		s.export(g)
		serveAt(since.Add(-12*time.Hour), http.StatusInternalServerError)
		serveAt(until.Add(-12*time.Hour), http.StatusOK)

		f := func(daysLater int, moved time.Duration) {
			t.Helper()
			skipTo(until.AddDate(0, 0, daysLater))
			list, err := s.Availability(t.Context(), filter.Groups{}, since, until)
			s.check(err)
			a := list[0]
			if a.Requests != 10 || a.Failed != 0 || a.Since.Sub(since) != moved || a.Caveats.UTCDays != (moved != 0) {
				t.Errorf("%d days later: got %+v; want its ten requests, and a start that has moved by %v", daysLater, a, moved)
			}
		}
		f(31, 0)
		f(70, time.Hour)
	})
}
