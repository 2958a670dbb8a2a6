package console

import (
	"embed"
	"net/http"

	"hawser/proto/page"
)

// policy is the Content-Security-Policy. It allows only the console's own files and
// same-origin requests.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

//go:embed assets
var assets embed.FS

// Handler returns a handler that serves the console at / along with its assets. Other paths
// return 404. The handler does not require a token, because the files do not contain any
// secrets. It is safe for concurrent use.
func Handler() http.Handler {
	files := page.Load(assets, "assets")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, ok := files[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		f.Serve(w, r, policy)
	})
}

// Runbook returns a handler that serves the runbook's Markdown text, so that the console
// can display the section that applies to a reported problem. The handler does not require
// a token.
func Runbook(text string) http.Handler {
	f := page.NewFile("runbook.md", []byte(text))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f.Serve(w, r, policy) })
}
