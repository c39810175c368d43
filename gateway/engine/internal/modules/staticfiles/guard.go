package staticfiles

import (
	"cmp"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// A part is the files that one block serves.
type part struct {
	// base is a folder or a file. below matches what follows it in the name of a file.
	base  string
	below *regexp.Regexp
	// prefix is the literal text with which below begins.
	prefix string
	reach  reach
}

// reach orders the parts that have the same base.
type reach int

const (
	oneFile reach = iota
	byParameter
	byWildcard
	byService
)

// partOf returns what an endpoint serves by one of its backends.
func partOf(env *module.Env, e *config.EndpointConfig, remote *config.Backend) part {
	p, literals := part{}, env.Pattern(remote).Literals()
	literals[len(literals)-1] = strings.TrimSuffix(literals[len(literals)-1], "/")
	end := len(literals[0])
	if len(literals) > 1 {
		p.reach, end = byParameter, max(strings.LastIndexByte(literals[0], '/'), 0)
	}
	fixed, _ := url.PathUnescape(literals[0][:end]) // no call is made with an invalid one
	p.base, literals[0] = filepath.Join(routing.Folder(remote), fixed), literals[0][end:]
	p.prefix = literals[0]
	for i := range literals {
		literals[i] = regexp.QuoteMeta(literals[i])
	}
	rest := `(/index\.html)?$`
	if routing.TakesRest(e) {
		p.reach, rest = cmp.Or(p.reach, byWildcard), `(/|$)`
	}
	p.below = regexp.MustCompile("^" + strings.Join(literals, "[^/]+") + rest)
	return p
}

// guard keeps f from being a side door to the files of the endpoints that restrict who may call.
// Its own requests have passed the blocks in own.
func (f *folder) guard(env *module.Env, served part, own config.ExtraConfig) {
	f.served = served
	if served.reach == oneFile { // it is offered on purpose
		return
	}
	for _, e := range env.Config.Endpoints {
		for _, remote := range e.Backend {
			if routing.Folder(remote) == "" || len(doors.Unmet(e, own)) == 0 {
				continue
			}
			p := partOf(env, e, remote)
			if served.reach == byService { // it leaves out all that begins alike
				p.below = regexp.MustCompile("^" + regexp.QuoteMeta(strings.TrimSuffix(p.prefix, "/")))
			}
			f.guarded = append(f.guarded, p)
		}
	}
}

// withholds reports whether a file is guarded, by its name or by where links lead. Links are
// followed for each request, because deployments replace them.
func (f *folder) withholds(name string) bool {
	return len(f.guarded) > 0 && (f.withholdsAs(filepath.Clean, name) || f.withholdsAs(followLinks, name))
}

func (f *folder) withholdsAs(read func(string) string, name string) bool {
	name, served := read(name), read(f.served.base)
	return slices.ContainsFunc(f.guarded, func(p part) bool {
		base := read(p.base)
		rest, inPart := within(base, name)
		inner, around := within(base, served) // a public folder may lie within a guarded one
		return inPart && p.below.MatchString(rest) && (!around || inner == "" && p.reach < f.served.reach)
	})
}

// within returns what follows base in name, and reports whether name is base or lies below it.
func within(base, name string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(name, strings.TrimSuffix(base, "/"))
	return rest, ok && (rest == "" || rest[0] == '/')
}

func followLinks(name string) string {
	target, _ := filepath.EvalSymlinks(name) // what does not exist is not served
	return cmp.Or(target, name)
}
