// Package openapi holds the OpenAPI description of the operator API, which the manager serves
// at /v1/openapi.json. Package describe generates it, and package openapitest checks responses
// against it.
package openapi

import _ "embed"

// JSON is the description. `make reference` regenerates it.
//
//go:embed openapi.json
var JSON []byte
