package api

import (
	_ "embed"
	"net/http"
)

// document is written by TestOpenAPI -rewrite, from the schema.
//
//go:embed openapi.json
var document []byte

// serveDocument needs no key: the schema is no secret.
func serveDocument(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(document) // the caller has gone
}
