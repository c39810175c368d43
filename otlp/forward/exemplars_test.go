package forward

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// strictEngine responds as Cortex does to an exemplar that is older than the newest of its series.
type strictEngine struct{ *engine }

func (e strictEngine) RoundTrip(req *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(req.Body)
	if bytes.Contains(unpack(body), []byte("outdated")) {
		return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader("user=eu: err: out of order exemplar."))}, nil
	}
	req.Body = io.NopCloser(bytes.NewReader(body))
	return e.engine.RoundTrip(req)
}

func TestRefusedExemplarLosesNoSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := strictEngine{newEngine()}
		f, stop := start(t, Options{MetricsTo: Target{URL: "http://engine/otlp"}, Dir: t.TempDir()}, func(f *Forwarder) {
			f.lanes[metricsSignal].remote.client.Transport = e
		})
		defer stop()
		md := pmetric.NewMetrics()
		m := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName("duration")
		m.SetEmptyHistogram().DataPoints().AppendEmpty().Exemplars().AppendEmpty().FilteredAttributes().PutBool("outdated", true)
		batch, err := wire.FromPdata(md)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteMetrics(t.Context(), binnacle.Origin{}, batch); err != nil {
			t.Fatal(err)
		}
		testkit.Step(time.Minute)
		if w, _ := f.Status(); !slices.Equal(e.got(), []string{"duration"}) || !w.LostAt.IsZero() || w.Refusing {
			t.Errorf("got %v, %+v; want the sample, and no loss", e.got(), w)
		}
	})
}
