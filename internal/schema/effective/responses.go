package effective

import (
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file follows a backend's response to the client, as far as the file decides its status and its body.

// ErrorsBlock decides what a client gets when a backend responds with an error.
const ErrorsBlock = "backend/http"

const jsonCollection = "json-collection"

// Lura puts what is no object into one of these fields.
const (
	contentField    = "content"
	collectionField = "collection"
)

var renders = []string{encoding.JSON, encoding.STRING, encoding.NOOP, jsonCollection, "xml", "yaml", "negotiate"}

// Output returns the encoding in which clients get their responses.
func (e *Endpoint) Output() string {
	written := e.Config.OutputEncoding
	isStream := e.file.Gateway != Community && slices.Contains(streamEncodings, written)
	switch {
	case isStream, e.IsCatchAll():
		return encoding.NOOP
	case slices.Contains(renders, written):
		return written
	case len(e.Calls) == 1 && slices.Contains(renders, e.Calls[0].Config.Encoding): // Lura replaces an unknown name.
		return e.Calls[0].Config.Encoding
	}
	return encoding.JSON
}

// Encoding returns the one in which the responses of a backend are read.
func (c *Call) Encoding() string {
	name := strings.ToLower(c.Config.Encoding)
	if slices.Contains([]string{encoding.NOOP, encoding.STRING, encoding.SAFE_JSON, "xml", "rss", "yaml"}, name) {
		return name
	}
	return encoding.JSON
}

// heardCalls returns the calls whose responses are meant for clients.
func (e *Endpoint) heardCalls() []*Call {
	return slices.DeleteFunc(slices.Clone(e.Calls), func(c *Call) bool { return routing.IsShadow(c.Config) })
}

// MayRespondItself reports whether a response can come from elsewhere than the HTTP responses of the backends.
func (e *Endpoint) MayRespondItself() bool {
	return e.staticStrategy() != "" || e.makesResponses() || slices.ContainsFunc(e.Calls, func(c *Call) bool { return c.makesResponses() })
}

// makesResponses reports whether a script, a plugin or the like has a part in the responses.
func (s Settings) makesResponses() bool {
	for name, block := range s.Blocks {
		settings, _ := block.(map[string]any)
		switch {
		case strings.HasPrefix(name, "modifier/lua"):
			if settings["post"] != nil || settings["skip_next"] == true {
				return true
			}
		case name == ErrorsBlock, name == "backend/http/client", name == "backend/graphql":
		case strings.HasPrefix(name, "plugin/"), strings.HasPrefix(name, "backend/"), strings.HasPrefix(name, "modifier/response-body"):
			return true
		case name == "modifier/jmespath", name == "websocket", name == workflowBlock, strings.HasPrefix(name, "ai/"):
			return true
		case slices.Contains(oldPluginNames, name):
			return true
		}
	}
	// A file's first workflow can be the only sign of Enterprise, and then its backend is never called.
	return s.Ignored[workflowBlock].Why == NeedsEnterprise
}

// oldPluginNames are those of plugin/http-client and plugin/req-resp-modifier in KrakenD 1, which Lura still reads.
var oldPluginNames = []string{
	"github.com/devopsfaith/krakend/transport/http/client/executor",
	"github.com/devopsfaith/krakend/proxy/plugin",
}

// LacksScheme reports whether a call goes to a host that has no scheme, and that nothing gives one. Lura adds
// http:// unless disable_host_sanitize is set.
func (c *Call) LacksScheme() bool {
	isStatic := c.Config.SD == "" || c.Config.SD == "static"
	if !isStatic || routing.IsShadow(c.Config) || HasReference(c.Hosts) {
		return false
	}
	for name := range c.Blocks {
		mayRewriteURL := name == "modifier/martian" || strings.HasPrefix(name, "modifier/lua")
		if mayRewriteURL {
			return false
		}
	}
	for _, block := range c.Ignored {
		if block.Why == NeedsEnterprise { // The edition can be a wrong guess, and the protocol another than HTTP.
			return false
		}
	}
	isBare := func(host string) bool { return !strings.Contains(host, "://") }
	return !c.makesResponses() && slices.ContainsFunc(c.Config.Host, isBare)
}

// staticStrategy says when the endpoint adds static data, or returns "" if it has none.
func (e *Endpoint) staticStrategy() string {
	static, _ := routing.ProxySetting(e.Blocks, "static").(map[string]any)
	if _, hasData := static["data"].(map[string]any); !hasData {
		return ""
	}
	strategy, _ := static["strategy"].(string)
	if slices.Contains([]string{"success", "errored", "complete", "incomplete"}, strategy) {
		return strategy
	}
	return "always"
}

// A body is what the file tells of the top-level fields of a decoded response.
type body struct {
	// named has the fields that the file or the encoding names, or [Unlisted] if any field is likely. isOpen says
	// that the backend can send others.
	named  Names
	isOpen bool
	// loss says why nothing of the backend's response is left, if nothing is.
	loss string
}

// body applies the filters in Lura's order.
func (c *Call) body() body {
	remote := c.Config
	b := body{named: Names{}, isOpen: true}
	switch name := c.Encoding(); {
	case name == encoding.NOOP:
		return body{loss: "the encoding no-op of a backend needs the output_encoding no-op"}
	case name == encoding.STRING:
		b = body{named: namesOf(contentField)}
	case name == encoding.JSON && remote.IsCollection:
		b = body{named: namesOf(collectionField)}
	case name != encoding.JSON, remote.Target != "":
		b.named[Unlisted] = true
	}
	if remote.Target != "" && !b.isOpen {
		return body{loss: "target finds no object in a string or a collection"}
	}
	if operations := routing.ProxySetting(c.Blocks, "flatmap_filter"); krakendfile.MeansOff(operations) {
		b = b.filtered(remote.AllowList, remote.DenyList).mapped(remote.Mapping)
	} else {
		maps.Copy(b.named, targetsOf(operations))
	}
	if remote.Group != "" {
		return body{named: namesOf(remote.Group), loss: b.loss}
	}
	return b
}

// filtered applies allow, or else deny. Neither reaches into a string or a list.
func (b body) filtered(allow, deny []string) body {
	if b.isOpen {
		for _, field := range allow {
			b.named[topOf(field)] = true
		}
		return b
	}
	maps.DeleteFunc(b.named, func(field string, _ bool) bool {
		if len(allow) > 0 {
			return !slices.Contains(allow, field)
		}
		return slices.Contains(deny, field)
	})
	if len(b.named) == 0 {
		b.loss = "allow or deny drops the one field in which a string or a collection arrives"
	}
	return b
}

func (b body) mapped(mapping map[string]string) body {
	for _, from := range slices.Sorted(maps.Keys(mapping)) {
		if b.isOpen || b.named[from] {
			delete(b.named, from)
			b.named[topOf(mapping[from])] = true
		}
	}
	return b
}

// targetsOf returns the top-level fields to which the operations of a flatmap_filter can move something.
func targetsOf(operations any) Names {
	var list []struct{ Args []string }
	decodeBlock(operations, &list)
	targets := Names{}
	for _, operation := range list {
		if len(operation.Args) > 1 {
			targets[topOf(operation.Args[1])] = true
		}
	}
	return targets
}

func topOf(field string) string {
	top, _, _ := strings.Cut(field, ".")
	return top
}

// Drops says why clients get nothing of a backend's responses, or returns "".
func (e *Endpoint) Drops(c *Call) string {
	isReplaced := e.makesResponses() || c.makesResponses()
	if e.Output() == encoding.NOOP || isReplaced || routing.IsShadow(c.Config) {
		return ""
	}
	b := c.body()
	named := targetsOf(routing.ProxySetting(e.Blocks, "flatmap_filter"))
	maps.Copy(named, b.named)
	switch {
	case b.loss != "":
		return b.loss
	case e.Output() == encoding.STRING && !named.Has(contentField):
		return "the output_encoding string sends only a field named content, as from a backend with the encoding string"
	case e.Output() == jsonCollection && !named.Has(collectionField):
		return "the output_encoding json-collection sends only a field named collection, as from a backend with is_collection"
	}
	return ""
}

// EmptyBecause says why clients get nothing of any backend's responses, or returns "".
func (e *Endpoint) EmptyBecause() (why string) {
	hasStaticBody := slices.Contains([]string{"always", "success", "complete"}, e.staticStrategy())
	if hasStaticBody {
		return ""
	}
	for _, c := range e.heardCalls() {
		why = e.Drops(c)
		if why == "" {
			return ""
		}
	}
	return why
}

// A Failure is what a client gets when all backends respond with an error.
type Failure struct {
	// HiddenBy names the setting by which the status is 200. It is empty if the client gets an error.
	HiddenBy string
	// PassesStatus is set if the client gets the status of the backend in place of 500.
	PassesStatus bool
}

// Failure returns what the errors of backends become.
func (e *Endpoint) Failure() Failure {
	if e.Output() == encoding.NOOP {
		return Failure{PassesStatus: true}
	}
	calls := e.heardCalls()
	if routing.ProxySetting(e.Blocks, "sequential") == true && len(calls) > 0 {
		calls = calls[:1] // Its error ends the sequence.
	}
	switch {
	case slices.ContainsFunc(calls, func(c *Call) bool { return c.Config.Encoding == encoding.NOOP }):
		return Failure{HiddenBy: "the encoding no-op of a backend"}
	case slices.ContainsFunc(calls, func(c *Call) bool { return c.ErrorDetails() != "" }):
		return Failure{HiddenBy: "return_error_details"}
	case slices.Contains([]string{"always", "errored", "incomplete"}, e.staticStrategy()):
		return Failure{HiddenBy: "the static data of proxy"}
	case len(calls) != 1:
		return Failure{}
	}
	settings, _ := calls[0].Blocks[ErrorsBlock].(map[string]any)
	_, hasDetails := settings["return_error_details"] // Even one without effect takes precedence.
	return Failure{PassesStatus: !hasDetails && settings["return_error_code"] == true}
}

// ErrorDetails returns the name under which the errors of a backend become part of the body, or "".
func (c *Call) ErrorDetails() string {
	settings, _ := c.Blocks[ErrorsBlock].(map[string]any)
	name, _ := settings["return_error_details"].(string)
	return name
}
