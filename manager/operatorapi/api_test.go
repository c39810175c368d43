package operatorapi

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

func TestAFailedLoopEndsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a API
		broken := errors.New("broken")
		a.Add(
			feature.Feature{Name: "waits", Run: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }},
			feature.Feature{Name: "has no loop"},
			feature.Feature{Name: "fails", Run: func(context.Context) error { return broken }},
		)
		if err := a.Run(t.Context()); !errors.Is(err, broken) || errors.Is(err, context.Canceled) {
			t.Errorf("got %v; want only the error of the loop that failed", err)
		}
	})
}

// Package feature has its own list, because package activity would link the metrics store into every feature.
func TestWindowsAreThoseOfActivity(t *testing.T) {
	if got := feature.WindowParam.Schema.Enum; len(got) != len(activity.Windows) {
		t.Errorf("got the windows %v; want %v", got, activity.Windows)
	}
	for _, want := range activity.Windows {
		if got, err := feature.Window(httptest.NewRequest("GET", "/?window="+want.String(), nil)); got != want {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
}
