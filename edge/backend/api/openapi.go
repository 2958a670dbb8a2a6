package api

import (
	_ "embed"
	"net/http"
)

// document is the OpenAPI document. To regenerate it from the schema, run TestOpenAPI with
// -rewrite.
//
//go:embed openapi.json
var document []byte

// serveDocument serves the OpenAPI document. It does not require an API key, because the
// schema is public.
func serveDocument(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(document) // fails if the caller has disconnected
}
