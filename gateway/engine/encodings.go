package engine

import (
	"bytes"
	stdxml "encoding/xml"
	"fmt"
	"io"
	"net/http"

	rss "github.com/krakend/krakend-rss/v2"
	xml "github.com/krakend/krakend-xml/v2"
	ginxml "github.com/krakend/krakend-xml/v2/gin"
	"github.com/luraproject/lura/v2/encoding"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"golang.org/x/net/html/charset"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

// registerEncodings adds the encodings that Lura does not have itself. They
// are the same for all configurations.
func registerEncodings() error {
	if err := encoding.GetRegister().Register(xml.Name, func(isCollection bool) func(io.Reader, *map[string]any) error {
		return boundingDepth(xml.NewDecoder(isCollection))
	}); err != nil {
		return err
	}
	registerFastRenders()
	luragin.RegisterRender(xml.Name, ginxml.Render)
	// The module's decoder keeps one parser for a backend, which is not safe
	// for concurrent requests.
	return encoding.GetRegister().Register(rss.Name, func(bool) func(io.Reader, *map[string]any) error {
		return boundingDepth(func(r io.Reader, v *map[string]any) error { return rss.NewDecoder()(r, v) })
	})
}

// maxXMLDepth is the limit that encoding/json has too. The XML decoders recurse without
// one, and a stack overflow ends the process.
const maxXMLDepth = 10_000

// boundingDepth refuses the XML documents that are too deep for decode.
func boundingDepth(decode encoding.Decoder) encoding.Decoder {
	return func(r io.Reader, v *map[string]any) error {
		doc, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		if bytes.Count(doc, []byte("<")) > maxXMLDepth && isTooDeep(doc) {
			return &budget.Error{Status: http.StatusBadGateway, Message: fmt.Sprintf("the XML document is nested more than %d levels deep", maxXMLDepth)}
		}
		return decode(bytes.NewReader(doc), v)
	}
}

func isTooDeep(doc []byte) bool {
	d := stdxml.NewDecoder(bytes.NewReader(doc))
	d.Strict, d.CharsetReader = false, charset.NewReaderLabel
	for depth := 0; depth <= maxXMLDepth; {
		token, err := d.Token()
		if err != nil { // the end, or an error that the decoder reports
			return false
		}
		switch token.(type) {
		case stdxml.StartElement:
			depth++
		case stdxml.EndElement:
			depth--
		}
	}
	return true
}
