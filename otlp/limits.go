package otlp

import (
	"context"
	"errors"
	"fmt"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// limits bounds one request. All are inclusive.
type limits struct {
	elements   int   // resources, scopes, metrics, points, spans, events, links …
	attributes int   // of one parent
	events     int   // events and links of one span
	depth      int   // of nested values
	cost       int64 // bytes of memory, estimated
}

// readInPlace decodes a body within the limits, and charges its memory to sh. It
// describes anything that was left out as a partial success.
func readInPlace(ctx context.Context, body []byte, lim limits, sh *share, decode func([]byte, wire.Limits) (wire.Omitted, error)) (Result, error) {
	omitted, err := decode(body, wire.Limits{
		Elements: lim.elements, Attributes: lim.attributes, Events: lim.events, Depth: lim.depth,
		Memory: func(total int64) error {
			if total+int64(len(body)) > lim.cost {
				return tooCostly(lim.cost)
			}
			return sh.grow(ctx, total+sh.stored(body))
		},
	})
	if err != nil {
		return Result{}, decodeRefusal(err)
	}
	r := Result{Rejected: omitted.Items, Message: omitted.Reason}
	if omitted.Parts > 0 {
		r.Message = joinMessages(r.Message, fmt.Sprintf("%d attributes, ids, events or links were left out: an element keeps at most %d attributes, and %d events and links", omitted.Parts, lim.attributes, lim.events))
	}
	return r, nil
}

// decodeRefusal gives an error of package wire its response code.
func decodeRefusal(err error) error {
	if over, ok := errors.AsType[*wire.LimitError](err); ok {
		return tooMany(over.What, over.Limit)
	}
	if errors.Is(err, wire.ErrMalformed) {
		return refuse(badRequest, "%w", err)
	}
	return err
}
