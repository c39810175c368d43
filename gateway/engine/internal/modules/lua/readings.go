package lua

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"

	"github.com/gin-gonic/gin"
	lua "github.com/krakend/krakend-lua/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wildcard"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// A path such as /a%2Fb has several readings, and a script that judges paths must allow each of them.
// It runs on the request with one reading. Before that, its pre code runs on a copy of the request
// for each other reading, and only a refusal counts.

var (
	readsPath = regexp.MustCompile(`[:.'"]\s*(path|url)\b`)
	refuses   = regexp.MustCompile(`\b(custom_error|error|assert)\b`)
	readsBody = regexp.MustCompile(`\bbody\b`)
	loadsCode = regexp.MustCompile(`\b(require|dofile|loadfile|loadstring)\b`)
)

// A pathJudge says how one script is shown the readings of a path.
type pathJudge struct {
	known spelling.Kept
	// judges is false for a script that cannot refuse a path, so that its side effects happen once.
	judges    bool
	needsBody bool
}

// newPathJudge inspects a script of the service, endpoint or backend at path.
// e is nil for the service and for async agents.
func newPathJudge(env *module.Env, e *config.EndpointConfig, path string, conf *lua.Config) pathJudge {
	code := preCode(conf)
	_, live := conf.SourceLoader.(liveSources)
	unknown := live && len(conf.Sources) > 0 || loadsCode.MatchString(code)
	judges := readsPath.MatchString(code) && refuses.MatchString(code)
	if judges {
		callrules.AdviseOnReadings(env, e, path, "a script")
	}
	return pathJudge{known: callrules.Kept(env, e), judges: judges || unknown, needsBody: unknown || readsBody.MatchString(code)}
}

// preCode returns all that can run before the call.
func preCode(conf *lua.Config) string {
	code := conf.PreCode
	for _, name := range conf.Sources {
		text, _ := conf.SourceLoader.Get(name)
		code += "\n" + text
	}
	return code
}

// adviseOnSpelling names a backend's script that gets a client's spelling from path(), and is shown
// no other reading. It may judge the path in another way than by an error in its pre code.
func (j pathJudge) adviseOnSpelling(env *module.Env, remote *config.Backend, conf *lua.Config) {
	const getter = ":path()"
	e := env.EndpointOf(remote)
	unjudged := strings.Contains(conf.PostCode, getter) || !j.judges && strings.Contains(preCode(conf), getter)
	if unjudged && e != nil && routing.TakesRest(e) && env.First("path() of a backend") {
		env.Advise(env.Path(remote), "behind a wildcard, path() in modifier/lua-backend has the client's escapes and repeated slashes; if the script guards a path, refuse it with custom_error in pre, which sees each reading")
	}
}

// bodyFor returns the body for a copy of a request. The original stays readable.
func (j pathJudge) bodyFor(original *io.ReadCloser) (io.ReadCloser, error) {
	if !j.needsBody || *original == nil || *original == http.NoBody {
		return http.NoBody, nil
	}
	data, err := io.ReadAll(*original)
	if err != nil {
		return nil, err
	}
	*original = io.NopCloser(bytes.NewReader(data))
	return io.NopCloser(bytes.NewReader(data)), nil
}

// handler returns a function that runs a script among the handlers. The script sees the normal
// reading. The client's spelling returns unless the script sets another path.
func (j pathJudge) handler(run func(*gin.Context) error) func(*gin.Context) error {
	return func(c *gin.Context) error {
		written := c.Request.URL
		if written == nil { // an earlier script has set an invalid one
			return run(c)
		}
		readings := wildcard.Readings(c, j.known)
		if err := j.judgeInHandler(c, readings[1:], run); err != nil {
			return err
		}
		shown := spelling.WithPath(written, readings[0])
		c.Request.URL = shown
		err := run(c)
		if u := c.Request.URL; u != nil && u.Path == shown.Path {
			u.Path, u.RawPath = written.Path, written.RawPath
		}
		return err
	}
}

func (j pathJudge) judgeInHandler(c *gin.Context, readings []string, run func(*gin.Context) error) error {
	if !j.judges {
		return nil
	}
	for _, reading := range readings {
		body, err := j.bodyFor(&c.Request.Body)
		if err != nil {
			return err
		}
		other := c.Copy()
		other.Writer, other.Request = c.Writer, c.Request.Clone(c.Request.Context())
		other.Request.URL, other.Request.Body = spelling.WithPath(c.Request.URL, reading), body
		if err := run(other); err != nil {
			return err
		}
	}
	return nil
}

// judgeInProxy runs pre for each reading of the path of r, except for the one that is shown.
func (j pathJudge) judgeInProxy(ctx context.Context, r *proxy.Request, shown string, pre proxy.Proxy) error {
	if !j.judges {
		return nil
	}
	for _, reading := range spelling.Readings(r.Path, j.known) {
		if reading == shown {
			continue
		}
		body, err := j.bodyFor(&r.Body)
		if err != nil {
			return err
		}
		other := r.Clone()
		other.Path, other.Body = reading, body
		other.Headers, other.Params = proxy.CloneRequestHeaders(r.Headers), maps.Clone(r.Params)
		if r.URL != nil {
			path, _, _ := strings.Cut(reading, "?")
			other.URL = spelling.WithPath(r.URL, path)
		}
		if _, err := pre(ctx, &other); err != nil {
			return err
		}
	}
	return nil
}

// writtenPathKey leads from the context of a proxy's script to the path before it was made normal.
type writtenPathKey struct{}

// restoringPath gives next the path as it was written, unless the script has set another one.
// The conditions that follow a script need all readings too.
func (j pathJudge) restoringPath(next proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if written, ok := ctx.Value(writtenPathKey{}).(string); ok && r.Path == spelling.Normal(written, j.known) {
			r.Path = written
		}
		return next(ctx, r)
	}
}
