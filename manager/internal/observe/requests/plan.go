package requests

import (
	"cmp"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// tags are the conditions of one search, all on the same span.
type tags map[string]string

// Tags that stores derive from a span's fields.
const (
	tagKind  = "span.kind"
	tagError = "error"
	// tagService stands for the service of a search.
	tagService = "service.name"
)

// A plan names attributes as today's conventions do. finder.plan adds their older names.
var (
	attrMethod    = conventions.Method.Current()
	attrRoute     = conventions.Route.Current()
	attrStatus    = conventions.Status.Current()
	attrRequestID = conventions.RequestID.Current()
	attrPath      = conventions.Path.Current()
	attrURL       = conventions.URL.Current() // a stock KrakenD has no url.path
	attrClient    = conventions.Client.Current()
	attrAddress   = conventions.ServerAddress.Current()
	attrPort      = conventions.ServerPort.Current()
	attrErrorType = conventions.ErrorType.Current()
)

// with returns a search for each of the values, which stands for "or". Without values it returns none.
func with(searches []tags, key string, values ...string) (out []tags) {
	for _, t := range searches {
		for _, v := range values {
			one := maps.Clone(t)
			if v != "" {
				one[key] = v
			}
			out = append(out, one)
		}
	}
	return out
}

// plan returns searches that together find the requests of q. The fallback is for when they find
// nothing: it covers other spellings, and gateways that report no reasons.
func plan(q api.RequestQuery) (searches, fallback []tags) {
	q = withKindOfResult(q)
	ofNode := with(with([]tags{{}}, binnacle.AttrGroup, string(q.Group)), attrInstance, string(q.Node))
	s := with(with(with(ofNode, tagKind, "server"), attrMethod, q.Method), attrRoute, route.Forms(q.Route)...)
	if q.RequestID != "" { // few requests have it, so no other tag is needed
		list := pcommon.NewValueSlice()
		list.Slice().AppendEmpty().SetStr(q.RequestID)
		return with(s, attrRequestID, list.AsString()), with(s, attrRequestID, q.RequestID)
	}
	if q.Client != "" {
		s = append(with(s, attrClient, q.Client), with(s, krakend.AttributeClient, q.Client)...)
	}
	s = with(with(s, usage.Attribute, q.Consumer), binnacle.AttrRevision, q.Revision)
	if q.Path != "" {
		s = append(with(s, attrPath, q.Path), with(s, attrURL, q.Path)...)
	}
	if q.Slow {
		s = with(s, reason.AttributeSlow, "true")
	}
	onlyFailures := cmp.Or(q.Result, q.CallResult) == string(reason.Failed)
	if q.Backend != "" && q.Client == "" && q.Consumer == "" && q.Path == "" && !q.Slow && q.MinDuration == 0 {
		blamed := with(with(s, reason.AttributeBackend, string(q.Backend)), reason.Attribute, q.Reason)
		if onlyFailures { // The other searches can stop among the backend's client errors.
			blamed = append(with(blamed, tagError, "true"), blamed...)
		}
		return append(blamed, callsTo(ofNode, q)...), nil
	}
	class, isClass := strings.CutSuffix(q.Status, "xx")
	// The span of a stock KrakenD keeps the status that it was sent with.
	clientLeft := with(s, reason.Attribute, string(reason.ClientGaveUp))
	if !isClass {
		s = with(s, attrStatus, q.Status)
	}
	switch why := reason.Reason(q.Reason); {
	case q.Status == strconv.Itoa(krakend.StatusClientLeft):
		return append(s, clientLeft...), nil
	case why == reason.NoResponse, why == reason.Unknown: // These are reasons of the counts, and spans can know more.
		return append(with(s, reason.Attribute, q.Reason), derivedAs(s, why, "")...), nil
	case q.Reason != "":
		return with(s, reason.Attribute, q.Reason), derivedAs(s, reason.Reason(q.Reason), "")
	case q.Status == "" && q.Result == string(reason.ClientError):
		return clientErrorSearches(s), nil
	case q.Status == "" && onlyFailures:
		return failureSearches(s), nil
	case q.Failed && (q.Status == "" || q.Status < "4"):
		var all []string
		for _, d := range reason.All {
			if is(reason.Kind(q.Kind), kindOf(d.Reason)) {
				all = append(all, string(d.Reason))
			}
		}
		searches = with(s, reason.Attribute, all...)
		if q.Status == "" {
			searches = append(searches, derivedAs(s, "", reason.Kind(q.Kind))...)
		}
		return searches, nil
	case isClass && class != "2": // most requests are 2xx
		searches = with(s, attrStatus, codesOf(class)...)
		if class == "4" {
			searches = append(searches, clientLeft...)
		}
		return searches, with(s, tagError, "true")
	}
	return s, nil
}

// callsTo returns searches for the calls to q's backend. If q asks for failures, they select the
// calls that failed or were given up.
func callsTo(ofNode []tags, q api.RequestQuery) []tags {
	const httpPort, httpsPort = 80, 443

	address, port := q.Backend.Split()
	calls := with(ofNode, tagKind, "client")
	s := with(calls, attrAddress, address)
	// The address of a stock KrakenD's call has the port of its URL, if that has one.
	switch port {
	case 0:
		s = append(s, with(calls, reason.AttributeBackend, address)...)
	case httpPort, httpsPort:
		s = append(s, with(calls, attrAddress, string(q.Backend))...)
	default:
		s = append(with(s, attrPort, strconv.Itoa(port)), with(calls, attrAddress, string(q.Backend))...)
	}
	if q.Failed || q.Reason != "" || q.Status >= "4" {
		return append(with(s, tagError, "true"), with(s, attrErrorType, "canceled")...)
	}
	return s
}

// derivedAs returns searches for the requests for which a reason can be derived: r, or any of
// a kind. Both may be empty.
func derivedAs(s []tags, r reason.Reason, kind reason.Kind) []tags {
	var codes []string
	for _, code := range codesOf("4") {
		status, _ := strconv.Atoi(code)
		if derived := reason.OfResponse(status, "", false); derived != reason.Unknown && is(r, derived) && is(kind, kindOf(derived)) {
			codes = append(codes, code)
		}
	}
	searches := with(s, attrStatus, codes...)
	if is(kind, reason.Failed) && (r == "" || r.Describe().Kind == reason.Failed) {
		searches = append(searches, with(s, tagError, "true")...)
	}
	return searches
}

// codesOf returns the registered status codes that begin with a digit, and 499 for a client that left.
func codesOf(digit string) (codes []string) {
	for status := 100; status < 600; status++ {
		if code := strconv.Itoa(status); strings.HasPrefix(code, digit) && (http.StatusText(status) != "" || status == 499) {
			codes = append(codes, code)
		}
	}
	return codes
}
