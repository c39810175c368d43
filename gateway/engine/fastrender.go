package engine

import (
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/gin-gonic/gin/render"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"

	"github.com/binnacle-project/binnacle/gateway/engine/rawjson"
)

// fastRenders replace Lura's on the fast path, by output_encoding.
var fastRenders = map[string]luragin.Render{
	encoding.JSON: renderObject, "fast-json": renderObject, "json-collection": renderCollection,
}

// fastRenderPrefix sets their names apart in Lura's register.
const fastRenderPrefix = "binnacle/"

func registerFastRenders() {
	for name, r := range fastRenders {
		luragin.RegisterRender(fastRenderPrefix+name, r)
	}
}

func renderObject(c *gin.Context, r *proxy.Response) {
	var v any = struct{}{}
	if r != nil {
		v = r.Data
	}
	c.Render(c.Writer.Status(), rawJSON{render.JSON{Data: v}})
}

func renderCollection(c *gin.Context, r *proxy.Response) {
	var v any = [0]any{}
	if r != nil {
		if collection, ok := r.Data[rawjson.CollectionKey]; ok {
			v = collection
		}
	}
	c.Render(c.Writer.Status(), rawJSON{render.JSON{Data: v}})
}

// rawJSON is gin's JSON with the encoder of package rawjson.
type rawJSON struct{ render.JSON }

// Render implements render.Render.
func (r rawJSON) Render(w http.ResponseWriter) error {
	r.WriteContentType(w)
	return rawjson.Write(w, r.Data)
}
