package demo

import (
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"hawser/edge/client/js"
	"hawser/proto/names"
	"hawser/proto/page"
)

// policy is the Content-Security-Policy. It allows only the page's own files and WebSocket
// connections. Those connections may go to any host, because a session can move to any
// node, including a node that joins while the page is open.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self' ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

//go:embed assets
var assets embed.FS

// Handler returns a handler that serves the demo page at / along with its assets. At
// /subjects, it serves the addresses that the page shows for publishing messages. Other
// paths return 404, and methods other than GET and HEAD return 405. The subjects function
// must be safe for concurrent use.
func Handler(subjects func(tenant string) Subjects) http.Handler {
	files := loadFiles()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, ok := files[r.URL.Path]
		if r.URL.Path == "/subjects" {
			f, ok = subjectsFile(r.URL.Query(), subjects), true
		}
		if !ok {
			http.NotFound(w, r)
			return
		}
		serve(w, r, f)
	})
}

// loadFiles returns the files of the page and of the SDK.
func loadFiles() map[string]page.File {
	files := loadSDK()
	maps.Copy(files, page.Load(assets, "assets"))
	return files
}

func serve(w http.ResponseWriter, r *http.Request, f page.File) {
	if r.URL.Path == sdkPath {
		w.Header().Set("Access-Control-Allow-Origin", "*") // the SDK is public and usually loaded cross-origin
	}
	if r.URL.Path == packagePath { // npm installs a replaced archive only if its name has changed
		w.Header().Set("Content-Disposition", "attachment; filename="+packageName())
	}
	f.Serve(w, r, policy)
}

// sdkPath is the URL path of the JavaScript SDK on every node.
const sdkPath = "/hawser.js"

// packagePath is the URL path of the SDK's npm package, whatever its version.
const packagePath = "/hawser.tgz"

func packageName() string { return "hawser-" + js.Version() + ".tgz" }

// SDK returns a handler for nodes that do not serve the demo page. It serves the JavaScript
// SDK at /hawser.js for browsers, and at /hawser.tgz and /hawser-VERSION.tgz for npm
// install. It passes all other requests to the "next" handler.
func SDK(next http.Handler) http.Handler {
	files := loadSDK()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, ok := files[r.URL.Path]
		if !ok {
			next.ServeHTTP(w, r)
			return
		}
		serve(w, r, f)
	})
}

// loadSDK returns the SDK files, which every node serves.
func loadSDK() map[string]page.File {
	npm := page.NewFile("hawser.tgz", js.Package())
	return map[string]page.File{sdkPath: page.NewFile(sdkPath, js.Module), packagePath: npm, "/" + packageName(): npm}
}

// Subjects holds the addresses that a backend uses to send messages to the demo page.
type Subjects struct {
	// Publish is the NATS subject of the API's publish method.
	Publish string `json:"publish"`
	// Session is the NATS subject prefix for direct messages. The page appends the session
	// ID.
	Session string `json:"session"`
	// Server is the NATS URL to include in the example commands. It is empty if NATS uses
	// the default URL. It is also empty if the URL must be hidden from visitors.
	Server string `json:"server,omitempty"`
	// API is the base URL of the HTTP API. It is empty if the API is disabled or if the URL
	// must be hidden from visitors.
	API string `json:"api,omitempty"`
	// Key is the default API key of "hawser dev". It is empty if the API does not accept
	// that key.
	Key string `json:"key,omitempty"`
	// Console is the URL of the console. It is empty if the URL must be hidden from visitors.
	Console string `json:"console,omitempty"`
}

// subjectsFile builds the response to a /subjects request. An invalid tenant name results
// in empty subjects.
func subjectsFile(query url.Values, subjects func(tenant string) Subjects) page.File {
	var s Subjects
	if tenant := query.Get("tenant"); names.CheckTenant(tenant) == nil {
		s = subjects(tenant)
	}
	body, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("demo: cannot encode subjects: %v", err)) // encoding strings cannot fail
	}
	return page.NewFile("subjects.json", body)
}
