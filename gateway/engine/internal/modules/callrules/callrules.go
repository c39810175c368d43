// Package callrules is the module of the keys that adjust how calls are built and judged: @as_path,
// @optional, @repeatable, @repeatable_claims and @backend_keeps. Package urlpattern and the checks of paths apply them.
package callrules

import (
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	asPath       = "@as_path"
	optional     = "@optional"
	repeatable   = "@repeatable"
	backendKeeps = "@backend_keeps"
	// repeatableClaims changes no call. It only confirms items of repeatable.
	repeatableClaims = "@repeatable_claims"

	// These are the items of backendKeeps.
	escapedSlash, emptySegment = "%2F", "//"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: asPath, Levels: module.AtEndpoint, Preview: module.Contained, Traits: module.Fast, Check: wantList(asPath, `placeholders, as in ["JWT.org"]`),
		Note: "Lists the [placeholders that hold a path](calls.md#paths-and-links), such as `JWT.org` or `resp0_more`. A claim then keeps its slashes and escapes, and a link its query.",
	}, {
		Name: optional, Levels: module.AtEndpoint, Preview: module.Contained, Traits: module.Fast, Check: wantList(optional, `placeholders, as in ["resp0_coupon"]`),
		Note: "Lists the fields of earlier responses [that a query can do without](calls.md#optional-values), such as `resp0_coupon`, and the claims that may be empty there.",
	}, {
		Name: repeatable, Levels: module.AtEndpoint, Preview: module.Contained, Traits: module.Fast, Check: wantList(repeatable, `names in a query, as in ["tag"]`),
		Note: "Lists the [reserved names](calls.md#reserved-names) of a query to which clients may add values. List one only if the backend combines its values.",
	}, {
		Name: repeatableClaims, Levels: module.AtEndpoint, Preview: module.Contained, Traits: module.Fast, Check: wantList(repeatableClaims, `names in a query, as in ["filter"]`),
		Note: "Confirms the names in `@repeatable` [that a claim fills](calls.md#reserved-names), which otherwise get a warning.",
	}, {
		Name: backendKeeps, Levels: module.AtService | module.AtEndpoint, Preview: module.Contained, Traits: module.Fast | module.Admits, Check: checkKept,
		Note: "Lists the spellings that backends take literally, `%2F` and `//`, so that [checks judge only that reading](routes.md#the-path-that-checks-see).",
	}},
}

// list returns the texts of a key, or nil if it is absent or no such list. An empty list is not nil.
func list(value any) (texts []string) {
	if module.Decode(value, &texts) != nil {
		return nil
	}
	return texts
}

// wantList returns a check that gives only advice, because the key may be meant as a comment.
func wantList(key, of krakendfile.Known) func(*module.Survey, string, module.Level, any) {
	return func(s *module.Survey, path string, l module.Level, value any) {
		if l == module.AtEndpoint && value != nil && list(value) == nil {
			s.Advise(path, "%s has no effect unless it lists %s", key, of)
		}
	}
}

func checkKept(s *module.Survey, path string, l module.Level, value any) {
	if l == module.AtBackend { // the survey says where it belongs
		return
	}
	items := list(value)
	unknown := func(item string) bool { return !isEscapedSlash(item) && item != emptySegment }
	if items == nil || slices.ContainsFunc(items, unknown) {
		s.Advise(path, "want a list with %q, %q or both; anything else has no effect", krakendfile.Known(escapedSlash), krakendfile.Known(emptySegment))
	}
}

func isEscapedSlash(item string) bool { return strings.EqualFold(item, escapedSlash) }

// Options returns the lists of an endpoint. A list that the file lacks is nil.
func Options(e *config.EndpointConfig) urlpattern.Options {
	return urlpattern.Options{AsPath: list(e.ExtraConfig[asPath]), Optional: list(e.ExtraConfig[optional]), Repeatable: list(e.ExtraConfig[repeatable])}
}

// UnconfirmedRepeatable returns the names in @repeatable that @repeatable_claims lacks.
func UnconfirmedRepeatable(e *config.EndpointConfig) []string {
	confirmed := list(e.ExtraConfig[repeatableClaims])
	return slices.DeleteFunc(list(e.ExtraConfig[repeatable]), func(name string) bool { return slices.Contains(confirmed, name) })
}

// Kept returns what the backends of e take literally. If e is nil, it returns the service's setting.
func Kept(env *module.Env, e *config.EndpointConfig) spelling.Kept {
	items := keptItems(env, e)
	return spelling.Kept{EscapedSlashes: slices.ContainsFunc(items, isEscapedSlash), EmptySegments: slices.Contains(items, emptySegment)}
}

func keptItems(env *module.Env, e *config.EndpointConfig) []string {
	if e != nil && e.ExtraConfig[backendKeeps] != nil {
		return list(e.ExtraConfig[backendKeeps])
	}
	return list(env.Config.ExtraConfig[backendKeeps])
}

// AdviseOnReadings names the check at path if the paths of e can have several readings, and the file
// does not say which one is right. It names one check of each kind. e is nil for the whole service.
func AdviseOnReadings(env *module.Env, e *config.EndpointConfig, path string, check krakendfile.Known) {
	ambiguous := func(other *config.EndpointConfig) bool { return (e == nil || other == e) && routing.TakesRest(other) }
	if slices.ContainsFunc(env.Config.Endpoints, ambiguous) && keptItems(env, e) == nil && env.First("the readings of "+string(check)) {
		env.Advise(path, `behind a wildcard, %s must allow a path with %q or // in each of its readings; list what the backend takes literally in "@backend_keeps" in extra_config, or set it to []`,
			check, krakendfile.Known(escapedSlash))
	}
}
