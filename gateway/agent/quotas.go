package agent

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// quotaRetry is the pause after a poll for an order has failed.
const quotaRetry = 3 * time.Second

// serveQuotas has the worker read and reset quotas for operators, until ctx ends. It polls only
// while the configuration has a quota, and never moves the node to another manager.
func (a *Agent) serveQuotas(ctx context.Context) {
	var last api.QuotaResult
	for pause := time.Duration(0); sleep.For(ctx, pause) == nil; {
		id := a.identity.Load()
		if id == nil || !a.shares.hasQuotas.Load() && last.ID == "" {
			pause = time.Second
			continue
		}
		poll, cancel := context.WithTimeout(ctx, api.QuotaPollWait+callTimeout)
		order, err := a.managers.clientOf(a.managers.current().addr).PollQuotaOrder(poll, id.NodeID, last)
		cancel()
		last, pause = api.QuotaResult{}, max(time.Duration(order.PauseSeconds*float64(time.Second)), 100*time.Millisecond)
		switch {
		case err != nil:
			a.log.Debug("could not poll for orders about quotas", "err", err)
			pause = quotaRetry
		case order.ID != "":
			if err := a.askWorker(ctx, order, &last); err != nil {
				last = api.QuotaResult{ID: order.ID, Error: "ask the worker: " + err.Error()}
			}
			last.Error, pause = a.redactor.masker().Text(last.Error), 0
		}
	}
}

func (a *Agent) askWorker(ctx context.Context, order api.QuotaOrder, result *api.QuotaResult) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if p, _ := a.shares.current(); p != nil {
		if worker, ok := p.Conductor.(workerConductor); ok {
			return worker.client.Call(ctx, control.MethodQuotas, order, result)
		}
	}
	return errors.New("none is running")
}
