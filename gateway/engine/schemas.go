package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	krakendschema "github.com/krakend/krakend-jsonschema/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// validated wraps next in the JSON schemas of endpoints. The module skips
// a schema that does not compile.
func (b *builder) validated(next proxy.Factory) proxy.Factory {
	validated := krakendschema.ProxyFactory(b.lura, next)
	return proxy.FactoryFunc(func(e *config.EndpointConfig) (proxy.Proxy, error) {
		if !b.schemaOK(b.endpointPaths[e], e.ExtraConfig) {
			return next.New(e)
		}
		return validated.New(e)
	})
}

// schemaOK reports whether there is a usable schema, and records its faults.
func (b *builder) schemaOK(at string, e config.ExtraConfig) bool {
	block, ok := e[krakendschema.Namespace]
	if !ok {
		return false
	}
	path := b.blockPath(at, byName["validation/json-schema"])
	schema, err := schemaOf(block)
	if err != nil {
		b.fault(path, "%v", err)
		return false
	}
	files := &schemaFiles{b: b, path: path}
	c := jsonschema.NewCompiler()
	c.UseLoader(files)
	const name = "./schema.json" // as the module calls it
	if err = c.AddResource(name, schema); err == nil {
		_, err = c.Compile(name)
	}
	if err != nil && !files.withheld {
		b.fault(path, "the schema does not compile: %v", err)
	}
	return err == nil
}

func schemaOf(block any) (any, error) {
	raw, err := json.Marshal(block)
	if err != nil {
		return nil, fmt.Errorf("read the schema: %w", err)
	}
	return jsonschema.UnmarshalJSON(bytes.NewReader(raw))
}

// schemaFiles loads what a schema refers to outside of itself.
type schemaFiles struct {
	b        *builder
	path     string
	withheld bool
}

var errWithheld = errors.New("not opened")

// Load opens files that the configuration may name. Files are the node's, so a
// check for other machines opens none.
func (f *schemaFiles) Load(url string) (any, error) {
	file, err := jsonschema.FileLoader{}.ToFile(url)
	if err != nil {
		return nil, err
	}
	if !f.b.mayName(f.path, file) || f.b.dry && !f.b.here {
		f.withheld = true
		return nil, errWithheld
	}
	data, err := f.b.leave.access().ReadFile(file)
	if err != nil {
		return nil, err
	}
	return jsonschema.UnmarshalJSON(bytes.NewReader(data))
}
